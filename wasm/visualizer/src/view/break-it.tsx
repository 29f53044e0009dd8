import { FLAW_SWITCHES } from "../engine/flaws.js";
import { explainViolation } from "../engine/violations.js";
import { guarantees } from "../model/guarantees.js";
import { act, showLine, timeline, view } from "./store.js";

/** The status of the guarantees in figure 3, and switches for the bugs that break them. */
export function BreakIt() {
  const { moment } = view.value;
  // Later violations in this branch are known, too.
  const broken = view.value.isAtEnd ? moment.broken : [...new Set([...timeline.value.broken, ...moment.broken])];
  const { figure3, others } = guarantees(broken);
  const first = broken.find(({ isFatal }) => isFatal) ?? broken[0];
  return (
    <section class="card break-it" aria-label="Guarantees">
      <h2>Guarantees, and how to break them</h2>
      <ul class="guarantees">
        {figure3.map(({ name, text, section, broken: violation }) => (
          <li key={name} class={violation ? "broken" : "holds"}>
            <b>
              {violation ? "✕" : "✓"} {name}
            </b>{" "}
            <small>{section}</small>
            <br />
            {violation ? explainViolation(violation, moment.commands) : text}
          </li>
        ))}
        {others.map(({ property, detail }) => (
          <li key={property} class="warning">
            <b>! {property}</b>
            <br />
            {explainViolation({ property, detail }, moment.commands)}
          </li>
        ))}
      </ul>
      {first && (
        <button type="button" class="main" onClick={() => showLine(first.line - 1)}>
          Go to just before the first violation
        </button>
      )}
      <fieldset>
        <legend>Simulate an integration bug on all nodes</legend>
        {[{ name: "-", label: "None", text: "The program stores all data in time." }, ...FLAW_SWITCHES].map(
          ({ name, label, text }) => (
            <label key={name}>
              <input
                type="radio"
                name="flaw"
                checked={(moment.flaw ?? "-") === name}
                onChange={() => act([`flaw * ${name}`])}
              />
              <span>
                <b>{label}</b> {text}
              </span>
            </label>
          ),
        )}
      </fieldset>
    </section>
  );
}
