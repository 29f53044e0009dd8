import { step } from "./lesson-state.js";

/** The function of the core that decides in this step, as it was compiled. */
export function CodePanel() {
  const code = step.value?.code;
  if (code === undefined) return null;
  const { file, name, lines } = code.excerpt;
  const matters = (text: string): boolean => code.lines.some((part) => text.includes(part));
  return (
    <section class="card code" aria-label="The code">
      <h2>
        The code: <code>{name}</code>
      </h2>
      <p class="faint">
        {file}, from line {lines[0]!.number}. This function runs in the page.
      </p>
      <pre>
        {lines.map(({ number, text }) => (
          <span key={number} class={matters(text) ? "line matters" : /^ *\/\//.test(text) ? "line comment" : "line"}>
            {matters(text) ? <mark>{text}</mark> : text}
            {"\n"}
          </span>
        ))}
      </pre>
    </section>
  );
}
