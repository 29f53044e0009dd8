import { formatPosition } from "raftbare/simulator";
import { seconds } from "../model/words.js";
import { view } from "./store.js";

const MARK = { "in-progress": "…", committed: "✓", rejected: "✕", unknown: "?", refused: "–" } as const;

/** The requests of clients, with their status at the node that got them. */
export function Requests() {
  const { commands } = view.value.moment;
  const requests = [...view.value.moment.requests].reverse();
  return (
    <section class="card requests" aria-label="Client requests">
      <h2>
        Client requests <small>{requests.length}</small>
      </h2>
      <ul tabIndex={0} aria-label="List of requests">
        {requests.length === 0 && <li class="faint">Propose something: here is what becomes of it.</li>}
        {requests.map(({ number, kind, node, at, position, status }) => (
          <li key={number} class={status}>
            <b>{MARK[status]}</b> {(position && commands.get(formatPosition(position))) ?? kind} at node {node}
            {position && `, index ${position.index}`}: <span class="status">{status}</span> <small>{seconds(at)}</small>
          </li>
        ))}
      </ul>
    </section>
  );
}
