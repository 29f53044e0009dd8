import type { NodeEvent } from "../engine/moment.js";
import { seconds } from "../model/words.js";
import { isPlaying, move } from "./store.js";

/** The events that a node has reported, newest first. A click goes to the event. */
export function NodeEvents({ events }: { events: readonly NodeEvent[] }) {
  const go = (line: number): void => {
    isPlaying.value = false;
    move((run) => run.seek(line + 1));
  };
  return (
    <>
      <h3>Events of this node</h3>
      <ol class="node-events" aria-label="Events of this node">
        {events.length === 0 && <li class="faint">nothing yet</li>}
        {[...events].reverse().map(({ at, line, text }) => (
          <li key={`${line} ${text}`}>
            <button type="button" class="time" onClick={() => go(line)} title="Go there">
              {seconds(at)}
            </button>{" "}
            {text}
          </li>
        ))}
      </ol>
    </>
  );
}
