import { useLayoutEffect, useRef } from "preact/hooks";
import { step } from "./lesson-state.js";

/** A line of Rust. If it is too long, it continues further indented, and a comment at its end moves down whole. */
function Line({ text, isHighlighted }: { text: string; isHighlighted: boolean }) {
  const [, code = text, comment] = /^(.*\S )(\/\/ .*)$/.exec(text) ?? [];
  const Tag = isHighlighted ? "mark" : "span";
  return (
    <Tag class={/^ *\/\//.test(text) ? "line comment" : "line"} style={{ "--indent": `${text.search(/\S|$/) + 4}ch` }}>
      {code}
      {comment && <span class="comment">{comment}</span>}
      {"\n"}
    </Tag>
  );
}

/** The source of the core's function that this step illustrates. */
export function CodePanel() {
  const code = step.value?.code;
  const listing = useRef<HTMLPreElement>(null);
  useLayoutEffect(() => {
    const pre = listing.current;
    const marks = [...(pre?.querySelectorAll("mark") ?? [])];
    if (!pre || marks.length === 0) return;
    // Centres the marked lines, or begins with the first if they are too far apart.
    const top = marks[0]!.offsetTop;
    const bottom = marks.at(-1)!.offsetTop + marks.at(-1)!.offsetHeight;
    pre.scrollTop = Math.min(top, (top + bottom - pre.clientHeight) / 2);
  }, [code]);
  if (code === undefined) return null;
  const { file, name, lines } = code.excerpt;
  const isHighlighted = (text: string): boolean => code.lines.some((part) => text.includes(part));
  return (
    <section class="card code" aria-label="The code">
      <h2>
        The code: <code>{name}</code>
      </h2>
      <p class="faint">
        {file}, from line {lines[0]!.number}. This function runs in the page.
      </p>
      <pre translate={false} ref={listing} tabIndex={0}>
        {lines.map(({ number, text }) => (
          <Line key={number} text={text} isHighlighted={isHighlighted(text)} />
        ))}
      </pre>
    </section>
  );
}
