import { requestLabel } from "../model/client.js";
import { seconds } from "../model/words.js";
import { recording, view } from "./store.js";

const MARK = { "in-progress": "…", committed: "✓", rejected: "✕", unknown: "?", refused: "–", lost: "?" } as const;

/** The requests of clients, with their status at the node that got them. A recording does not tell their outcomes. */
export function Requests() {
  if (recording.value !== undefined) return null;
  const { moment } = view.value;
  const sent = moment.outgoing.flatMap(({ commands, to, sentAt }) =>
    commands.map((command) => ({ command, to, sentAt })),
  );
  const count = sent.length + moment.requests.length;
  return (
    <section class="card requests" aria-label="Client requests">
      <h2>
        Client requests <small>{count}</small>
      </h2>
      <ul tabIndex={0} aria-label="List of requests">
        {count === 0 && <li class="faint">Propose something: here is what becomes of it.</li>}
        {sent.reverse().map(({ command, to, sentAt }) => (
          <li key={command}>
            <b>…</b> {command} to node {to}: <span class="status">on its way</span> <small>{seconds(sentAt)}</small>
          </li>
        ))}
        {moment.requests.toReversed().map((request) => {
          const { number, node, at, position, status } = request;
          return (
            <li key={number} class={status}>
              <b>{MARK[status]}</b> {requestLabel(request, moment)} at node {node}
              {position && `, index ${position.index}`}: <span class="status">{status}</span>{" "}
              <small>{seconds(at)}</small>
            </li>
          );
        })}
      </ul>
    </section>
  );
}
