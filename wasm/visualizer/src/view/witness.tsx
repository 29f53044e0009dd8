import type { ServerState } from "raftbare/simulator";
import { witnessStatuses } from "../model/witness.js";
import { positionText } from "../model/words.js";
import { crashOrRestart } from "./user-actions.js";
import { SimulationControls } from "./read-only.js";
import { act, servers, timeline } from "./store.js";

/** The status of each witness: whether it is idle or acknowledges entries in the place of a missing server. */
export function WitnessStatuses() {
  const statuses = witnessStatuses(servers.value, (from, to) => timeline.value.isCut(from, to));
  if (statuses.length === 0) return null;
  return (
    <div class="witness-status" role="status" aria-label="Witness">
      {statuses.map(({ kind, text }, at) => (
        <p key={at} class={kind}>
          {text}
        </p>
      ))}
    </div>
  );
}

/** The panel of a witness, below its heading. */
export function WitnessPanel({ server }: { server: ServerState }) {
  const { id, node, disk, alone } = server;
  return (
    <>
      <SimulationControls>
        <div class="row">
          {node ? (
            <button type="button" class="bad" onClick={() => act(({ cluster }) => cluster.crash(Number(id)))}>
              Crash
            </button>
          ) : (
            <button type="button" onClick={crashOrRestart}>
              Restart from disk
            </button>
          )}
        </div>
      </SimulationControls>
      <h3>Everything that it stores</h3>
      <table class="state">
        <tbody>
          <tr>
            <th scope="row">term</th>
            <td>{String(disk.currentTerm)}</td>
          </tr>
          <tr>
            <th scope="row">vote</th>
            <td>{String(disk.votedFor ?? "nobody")}</td>
          </tr>
          <tr>
            <th scope="row">last entry</th>
            <td>{positionText(disk.log.lastPosition)}</td>
          </tr>
          <tr>
            <th scope="row">grant</th>
            <td>
              {alone === undefined ? "none" : `node ${alone} may commit alone in term ${disk.log.lastPosition.term}`}
            </td>
          </tr>
        </tbody>
      </table>
      <p class="faint about">
        A witness votes, but has no log and never leads. While a server is missing, the witness stores the position of
        new entries, and refuses its vote to a server that lacks them. A grant lets one leader commit without the other
        server. The witness then votes only for that leader, or for a server whose log has a later term.
      </p>
    </>
  );
}
