import type { ServerState, Write } from "raftbare/simulator";
import { commandsText, spanOf, withCommand } from "../engine/commands.js";
import { withheld, writeText } from "../model/storage.js";
import { act, view } from "./store.js";

function commandsOf(write: Write): string | undefined {
  return write.type === "entries" ? commandsText(spanOf(write.entries), view.value.moment.commands) : undefined;
}

/**
 * The pending writes of a node with asynchronous storage, and the messages that it withholds until they are durable.
 */
export function PendingWrites({ server }: { server: ServerState }) {
  const { writes } = server;
  const heldBack = withheld(server);
  return (
    <div class="pending-writes">
      <h3>Writes in progress</h3>
      <ol aria-label="Writes in progress" tabIndex={0}>
        {writes.length === 0 && <li class="faint">nothing</li>}
        {writes.map((write, at) => (
          <li key={at}>{withCommand(writeText(write), commandsOf(write))}</li>
        ))}
      </ol>
      <h3>Held back until stored</h3>
      <ul aria-label="Held back until stored" tabIndex={0}>
        {heldBack.length === 0 && <li class="faint">nothing</li>}
        {heldBack.map((text) => (
          <li key={text}>{text}</li>
        ))}
      </ul>
    </div>
  );
}

/** A button that freezes a disk, which then stores nothing until it is released. */
export function FreezeDisk({ id }: { id: number }) {
  const isFrozen = view.value.moment.stuck.has(id);
  return (
    <button type="button" onClick={() => act(({ cluster }) => cluster.freezeDisk(id, !isFrozen))}>
      {isFrozen ? "Thaw the disk" : "Freeze the disk"}
    </button>
  );
}
