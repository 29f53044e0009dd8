import type { ServerState, Write } from "raftbare/simulator";
import { commandsText, spanOf, withCommand } from "../engine/commands.js";
import type { NodeEvent } from "../engine/moment.js";
import { withheld, writeText } from "../model/storage.js";
import { seconds } from "../model/words.js";
import { act, isPlaying, move, view } from "./store.js";

function commandsOf(write: Write): string | undefined {
  return write.type === "entries" ? commandsText(spanOf(write.entries), view.value.moment.commands) : undefined;
}

/**
 * The pending writes of a node with asynchronous storage, and the messages that it withholds until they are durable.
 */
export function OnTheWay({ server }: { server: ServerState }) {
  const { writes } = server;
  const unsaid = withheld(server);
  return (
    <div class="on-the-way">
      <h3>Writes in progress</h3>
      <ol aria-label="Writes in progress" tabIndex={0}>
        {writes.length === 0 && <li class="faint">nothing</li>}
        {writes.map((write, at) => (
          <li key={at}>{withCommand(writeText(write), commandsOf(write))}</li>
        ))}
      </ol>
      <h3>Held back until stored</h3>
      <ul aria-label="Held back until stored" tabIndex={0}>
        {unsaid.length === 0 && <li class="faint">nothing</li>}
        {unsaid.map((text) => (
          <li key={text}>{text}</li>
        ))}
      </ul>
    </div>
  );
}

/** A button that freezes a disk, which then stores nothing until it is released. */
export function StickDisk({ id }: { id: number }) {
  const isStuck = view.value.moment.stuck.has(id);
  return (
    <button type="button" onClick={() => act(({ cluster }) => cluster.freezeDisk(id, !isStuck))}>
      {isStuck ? "Thaw the disk" : "Freeze the disk"}
    </button>
  );
}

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
