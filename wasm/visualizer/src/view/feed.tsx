import { computed } from "@preact/signals";
import { seconds } from "../model/words.js";
import { pointing } from "./pointing.js";
import { showLine, view } from "./store.js";

const SHOWN = 40;
const notes = computed(() => view.value.moment.notes);

/** Events and their reasons, newest first. A click goes to the event. Screen readers announce the headline instead. */
export function Feed() {
  const shown = notes.value.slice(-SHOWN).reverse();
  return (
    <section class="card feed" aria-label="Events, and their reasons">
      <h2>Events, and their reasons</h2>
      <div class="events" role="log" aria-live="off" tabIndex={0} aria-label="Events">
        <ol {...pointing}>
          {shown.map(({ number, at, line, kind, text, count }) => (
            <li key={number} class={`is-${kind}`} data-line={line}>
              <button type="button" class="time" onClick={() => showLine(line)} title="Go there">
                {seconds(at)}
              </button>
              <span>
                {text}
                {count !== undefined && <small> {count} times</small>}
              </span>
            </li>
          ))}
        </ol>
      </div>
    </section>
  );
}
