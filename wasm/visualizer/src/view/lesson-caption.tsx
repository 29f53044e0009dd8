import { GLOSSARY } from "../lessons/glossary.js";

/** A glossary term, whose definition opens on a click. The punctuation after the term stays on its line. */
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

/** A text in which `[[term]]` and `[[shown|term]]` link to the glossary. `name` must be unique on the page. */
export function Caption({ text, name }: { text: string; name: string }) {
  // No-break spaces keep "x = 7" and "node 1" on one line.
  const parts = text.replace(/ (?=[=\d])/g, "\u00A0").split(/(\[\[.*?\]\][,.:?]?)/);
  return (
    <>{parts.map((part, at) => (at % 2 === 0 ? part : <Term key={part + at} marked={part} id={`${name}-${at}`} />))}</>
  );
}
