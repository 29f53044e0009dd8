import type { Action, LogPosition, ServerState } from "raftbare/simulator";
import { formatAction, formatPosition } from "raftbare/simulator";
import { signal } from "@preact/signals";
import { commandsText, type Span, spanOfAction, withCommand } from "../engine/commands.js";
import type { ExecutedAction } from "../engine/moment.js";
import { refusedBy, isStoring } from "../model/storage.js";
import { type CrashChoice, crashPointsOfWrites, crashPointsOfActions } from "../model/crash-points.js";
import { NodeEvents } from "./node-events.js";
import { actionWords, roleName, seconds } from "../model/words.js";
import { crashOrRestart, fireTimer, propose, takeSnapshot } from "./user-actions.js";
import { SimulationControls } from "./read-only.js";
import { PendingWrites, FreezeDisk } from "./storage.js";
import { act, chosenNode, isPlaying, recording, selectedNode, selectionSignal, view } from "./store.js";
import { WitnessPanel } from "./witness.js";

/** The node and the label of the chosen point of a crash. Its position shifts as the node works. */
const chosenCrashKey = selectionSignal("");
const showsNotation = signal(false);

function entryText(position: LogPosition): string {
  const text = formatPosition(position);
  return withCommand(text, view.value.moment.commands.get(text));
}

/** An action in words, or on request in the notation of scenarios. */
function ActionText({ text, span }: { text: string; span: Span | undefined }) {
  const words = actionWords(text, commandsText(span, view.value.moment.commands));
  return showsNotation.value || words === "" ? <code>{text}</code> : <span>{words}</span>;
}

function State({ server, isStored }: { server: ServerState; isStored: boolean }) {
  const { node, disk } = server;
  const vote = (id: bigint | undefined): string => (id === undefined ? "nobody" : String(id));
  const inMemory = (part: "roles" | "votes" | "logs", text: string): string => {
    if (node === undefined) return "–";
    return view.value.moment.unknown?.[part].has(Number(server.id)) ? "unknown" : text;
  };
  return (
    <table class="state">
      <thead>
        <tr>
          <td></td>
          <th scope="col">in memory</th>
          {isStored && <th scope="col">on disk</th>}
        </tr>
      </thead>
      <tbody>
        <tr>
          <th scope="row">term</th>
          <td>{inMemory("roles", String(node?.currentTerm))}</td>
          {isStored && <td>{String(disk.currentTerm)}</td>}
        </tr>
        <tr>
          <th scope="row">vote</th>
          <td>{inMemory("votes", vote(node?.votedFor))}</td>
          {isStored && <td>{vote(disk.votedFor)}</td>}
        </tr>
        <tr>
          <th scope="row">last entry</th>
          <td>{inMemory("logs", entryText((node ?? disk).log.lastPosition))}</td>
          {isStored && <td>{entryText(disk.log.lastPosition)}</td>}
        </tr>
        <tr>
          <th scope="row">commit</th>
          <td>{inMemory("logs", String(node?.commitIndex))}</td>
          {isStored && <td class="faint">never stored</td>}
        </tr>
      </tbody>
    </table>
  );
}

/** The pending actions of a running node, and the last executed ones. */
function Actions({ pending, executed }: { pending: readonly Action[]; executed: readonly ExecutedAction[] }) {
  return (
    <ol class="actions" aria-label="Actions">
      {pending.map((action) => {
        const text = formatAction(action);
        return (
          <li key={`p${text}`} class={isStoring(action) ? "pending storing" : "pending"}>
            <b>to do</b> <ActionText text={text} span={spanOfAction(action)} />
          </li>
        );
      })}
      {[...executed]
        .reverse()
        .slice(0, 8)
        .map(({ number, at, text, span, isSkipped }) => (
          <li key={number} class={isSkipped ? "skipped" : ""}>
            <b>{isSkipped ? "skipped" : seconds(at)}</b> <ActionText text={text} span={span} />
          </li>
        ))}
    </ol>
  );
}

/** The points at which a crash is possible: between pending actions, or between pending writes. */
function crashesOf(server: ServerState, isAsynchronous: boolean): readonly CrashChoice[] {
  if (isAsynchronous) return crashPointsOfWrites(server);
  return crashPointsOfActions([...(server.node?.actions ?? [])]);
}

function Crash({ server, isAsynchronous }: { server: ServerState; isAsynchronous: boolean }) {
  const choices = crashesOf(server, isAsynchronous);
  const keys = choices.map(({ label }) => `${server.id} ${label}`);
  // The choice holds as long as the pending work still offers that point.
  const chosen = choices[keys.indexOf(chosenCrashKey.value)] ?? choices[0]!;
  const crash = (): void => {
    chosenCrashKey.value = "";
    act(({ cluster }) => cluster.crash(Number(server.id), chosen.point));
  };
  return (
    <div class="row">
      <button type="button" class="bad" onClick={crash}>
        Crash
      </button>
      <label>
        stored by then:
        <select
          value={String(choices.indexOf(chosen))}
          onFocus={() => (isPlaying.value = false)}
          onChange={(event) => (chosenCrashKey.value = keys[Number(event.currentTarget.value)]!)}
        >
          {choices.map(({ label }, at) => (
            <option key={label} value={String(at)}>
              {label}
            </option>
          ))}
        </select>
      </label>
    </div>
  );
}

/** The buttons that transfer the leadership to another node. */
function TransferLeadership({ id, others }: { id: number; others: readonly number[] }) {
  return (
    <div class="row" role="group" aria-label="Transfer leadership to">
      <span>Transfer leadership to</span>
      {others.map((other) => (
        <button type="button" key={other} onClick={() => act(({ cluster }) => cluster.transfer(id, other))}>
          {other}
        </button>
      ))}
    </div>
  );
}

/** The role of a node, and its leader. */
function roleText({ id, node, isWitness }: ServerState, servers: readonly ServerState[]): string {
  const name = roleName(node, isWitness);
  if (node === undefined) return name;
  const { unknown } = view.value.moment;
  if (unknown?.roles.has(Number(id))) return "unknown";
  // Only a recorded message names the leader.
  if (unknown !== undefined && node.leaderId === undefined) return name;
  if (node.role === "leader") {
    return node.transferTarget === undefined ? name : `${name}, transfers leadership to ${node.transferTarget}`;
  }
  const refuser = refusedBy(servers, id);
  const refused = refuser === undefined ? "" : `; ${refuser} rejects it, because it has lost entries`;
  return `${name}, follows ${node.leaderId ?? "nobody"}${refused}`;
}

/** The panel of a server, below its heading. */
function ServerPanel({ server }: { server: ServerState }) {
  const { ids, moment } = view.value;
  const { node } = server;
  const id = Number(server.id);
  // Recordings do not contain the disk or the pending writes.
  const isStored = recording.value === undefined;
  const isAsynchronous = moment.outline.get(id)?.isAsynchronous ?? false;
  const events = moment.nodeEvents.get(id) ?? [];
  const others = ids.filter((other) => other !== id && !moment.witnesses.has(other));
  return (
    <>
      <SimulationControls>
        <div class="row">
          <button type="button" onClick={() => propose()} disabled={!node} title="p">
            Propose
          </button>
          <button type="button" onClick={() => propose(5)} disabled={!node}>
            ×5
          </button>
          <button type="button" onClick={fireTimer} disabled={!node} title="t">
            {node?.role === "leader" ? "Heartbeat now" : "Time out now"}
          </button>
          <button type="button" onClick={takeSnapshot} disabled={!node} title="s">
            Snapshot
          </button>
          <FreezeDisk id={id} />
          <button type="button" onClick={() => act([`read ${id}`])} disabled={!node} title="Read x with read_index">
            Read
          </button>
        </div>
        {node ? (
          <Crash server={server} isAsynchronous={isAsynchronous} />
        ) : (
          <div class="row">
            <button type="button" onClick={crashOrRestart}>
              Restart from disk
            </button>
            <button
              type="button"
              class="bad"
              disabled={server.disk.log.entries.isEmpty}
              onClick={() => act(({ cluster }) => cluster.restart(id, 1))}
              title="The disk has lost the end of the log"
            >
              … without its last entry
            </button>
          </div>
        )}
        {node?.role === "leader" && <TransferLeadership id={id} others={others} />}
      </SimulationControls>
      <State server={server} isStored={isStored} />
      {isAsynchronous && <PendingWrites server={server} />}
      {(moment.options.get(id)?.events || events.length > 0) && <NodeEvents events={events} />}
      {isStored && <h3>Actions for your program</h3>}
      {isStored && <Actions pending={[...(node?.actions ?? [])]} executed={moment.executed.get(id) ?? []} />}
      {isStored && (
        <label>
          <input
            type="checkbox"
            checked={showsNotation.value}
            onChange={() => (showsNotation.value = !showsNotation.value)}
          />
          Wire format
        </label>
      )}
    </>
  );
}

export function NodePanel() {
  const { servers, ids } = view.value;
  const id = selectedNode.value;
  const server = servers.find((server) => Number(server.id) === id);
  if (server === undefined) return null;
  return (
    <section class="card node-panel" aria-label="Selected node">
      <div class="tabs" role="group" aria-label="Select a node">
        {ids.map((tabId) => (
          <button type="button" key={tabId} aria-pressed={tabId === id} onClick={() => (chosenNode.value = tabId)}>
            {tabId}
          </button>
        ))}
      </div>
      <h2>
        Node {id} <small>{roleText(server, servers)}</small>
      </h2>
      {server.isWitness ? <WitnessPanel server={server} /> : <ServerPanel server={server} />}
    </section>
  );
}
