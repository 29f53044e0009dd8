import { GLOSSARY } from "../lessons/glossary.js";

/** A word with its meaning, which a press on it shows. No line begins with the punctuation after it. */
function Term({ marked, id }: { marked: string; id: string }) {
  const [, shown = "", word = shown, punctuation] = /^\[\[([^|\]]*)(?:\|(.*))?\]\](.?)$/.exec(marked)!;
  return (
    <>
      <span class="no-wrap">
        <button type="button" class="term" popovertarget={id} title="What is that?">
          {shown}
        </button>
        {punctuation}
      </span>
      <span id={id} popover="auto" class="definition">
        <b>{word}</b>: {GLOSSARY[word]}
      </span>
    </>
  );
}

/** A text in which `[[term]]` and `[[shown|term]]` are explained. Each on the page needs its own name. */
export function Caption({ text, name }: { text: string; name: string }) {
  // Commands stay in one line, and numbers with their nouns.
  const parts = text.replace(/ (?=[=\d])/g, "\u00A0").split(/(\[\[.*?\]\][,.:?]?)/);
  return (
    <>{parts.map((part, at) => (at % 2 === 0 ? part : <Term key={part + at} marked={part} id={`${name}-${at}`} />))}</>
  );
}
