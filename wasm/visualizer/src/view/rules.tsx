import type { RuleResult, Violation } from "../engine/findings.js";
import { FIGURE_3, verdictText } from "../model/guarantees.js";
import { seconds } from "../model/words.js";
import { checkError, findings } from "./checks.js";
import { openDrawer } from "./drawer-state.js";
import { recording, showLine } from "./store.js";

function verdict(): string {
  if (checkError.value !== undefined) return `Not checked: ${checkError.value}.`;
  return findings.value === undefined ? "The page is checking the rules…" : verdictText(findings.value);
}

/** What the checker has found, for the headline of a recording. */
export function Verdict() {
  return (
    <button type="button" class="plain findings" onClick={() => openDrawer("Break it")}>
      {verdict()}
    </button>
  );
}

function BrokenRule({ section, violation }: { section: string; violation: Violation }) {
  const { property, detail, line, evidence } = violation;
  return (
    <li class="broken">
      <b>✕ {property}</b> <small>{section}</small>
      <br />
      {detail}
      {evidence.map((json, at) => (
        <code key={at}>{json}</code>
      ))}
      <button type="button" onClick={() => showLine(line)}>
        Go to {seconds(recording.value!.playback.events[line]!.at)}
      </button>
    </li>
  );
}

/** A rule without a violation. Only evidence earns it a tick. */
function UnbrokenRule({ name, section, isChecked }: Pick<RuleResult, "name" | "section" | "isChecked">) {
  const text = FIGURE_3.find((guarantee) => guarantee.name === name)?.text;
  return (
    <li class={isChecked ? "holds" : "unknown"}>
      <b>
        {isChecked ? "✓" : "?"} {name}
      </b>{" "}
      <small>{section}</small>
      <br />
      {isChecked ? text : findings.value === undefined ? "Unknown." : "Unknown: no event shows it."}
    </li>
  );
}

/** The rules of the paper in all events of a recording, the broken ones first. */
export function Rules() {
  const { broken = [], remarks = [], rules } = findings.value ?? {};
  const listed = rules ?? FIGURE_3.map((guarantee) => ({ ...guarantee, isChecked: false }));
  const unbroken = listed.filter(({ name }) => broken.every(({ property }) => property !== name));
  return (
    <section class="card break-it" aria-label="Guarantees">
      <h2>Guarantees, and the rules behind them</h2>
      <p>{verdict()}</p>
      {broken.length > 0 && <p>A lost disk, missing lines, or two clusters in one recording can look like that too.</p>}
      <ul class="guarantees">
        {broken.map((violation) => (
          <BrokenRule
            key={violation.property}
            section={listed.find(({ name }) => name === violation.property)!.section}
            violation={violation}
          />
        ))}
        {unbroken.map((rule) => (
          <UnbrokenRule key={rule.name} {...rule} />
        ))}
        {remarks.map((remark) => (
          <li key={remark} class="warning">
            <b>!</b> {remark}
          </li>
        ))}
      </ul>
    </section>
  );
}
