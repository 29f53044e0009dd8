import { parseLog } from "raftbare/simulator";
import type { Commands } from "../engine/commands.js";
import type { Note } from "../engine/moment.js";
import { withNote } from "../engine/notes.js";
import type { Trace } from "../engine/trace.js";
import { parseNode, payloadOf } from "../engine/recording.js";
import { recordText } from "../engine/witness.js";
import { payloadText, seconds } from "./words.js";

export type MarkKind =
  "start" | "crash" | "timeout" | "propose" | "pre-vote" | "election" | "leader" | "commit" | "note";

/** The mark for a row on its node's line; `undefined` if there is no news, or if the row is about a message. */
export function markOf(trace: Trace, row: number): MarkKind | undefined {
  const kind = trace.kind(row);
  if (kind === "send" || kind === "receive" || kind === "drop") return undefined;
  if (kind === "note") return trace.text(row) === "" ? undefined : "note";
  const before = kind === "state" || kind === "timeout" ? trace.stateBefore(trace.node(row), row) : undefined;
  // A leader's timer fires for each heartbeat, which is already drawn as a message.
  if (kind === "timeout" && before !== undefined && trace.state(before).role === "leader") return undefined;
  if (kind !== "state") return kind;
  // Only recordings have the text of a state.
  if (trace.witnesses.has(trace.node(row)) && before !== undefined) {
    return trace.text(before) === trace.text(row) ? undefined : "note";
  }
  const previous = before === undefined ? undefined : trace.state(before);
  const current = trace.state(row);
  const hasChanged = previous?.role !== current.role || previous.term !== current.term;
  if (current.role === "leader" && hasChanged) return "leader";
  if (current.role === "candidate" && hasChanged) return trace.isPreCandidate(row) ? "pre-vote" : "election";
  return current.commit > (previous?.commit ?? current.commit) ? "commit" : undefined;
}

/** A row in words. */
export function describeRow(trace: Trace, row: number, commands?: Commands): string {
  const node = trace.node(row);
  switch (trace.kind(row)) {
    case "start":
      return `${node} starts.`;
    case "crash":
      return `${node} crashes.`;
    case "timeout":
      return `The timer of ${node} fires.`;
    case "propose":
      return `${node} is asked: ${trace.text(row) || "a proposal"}.`;
    case "note":
      return `${node}: ${trace.text(row)}.`;
    case "state":
      return describeState(trace, row);
    default:
      return describeMessage(trace, row, commands);
  }
}

function describeState(trace: Trace, row: number): string {
  const node = trace.node(row);
  const { role, term, commit } = trace.state(row);
  const stored = trace.witnesses.has(node) ? parseNode(trace.text(row)) : undefined;
  if (stored !== undefined) {
    const votedFor = stored.vote === "-" ? undefined : BigInt(stored.vote);
    const { lastPosition } = parseLog(stored.log);
    const alone = stored.alone !== undefined && { alone: stored.alone };
    return `Witness ${node} stores ${recordText({ currentTerm: BigInt(term), votedFor, lastPosition, ...alone })}.`;
  }
  switch (markOf(trace, row)) {
    case "leader":
      return `${node} leads term ${term}.`;
    case "pre-vote":
      return `${node} asks whether it would win an election after term ${term}.`;
    case "election":
      return `${node} stands for election in term ${term}.`;
    case "commit":
      return `${node} knows up to index ${commit} to be committed.`;
    default:
      return `${node} is a ${role} in term ${term}.`;
  }
}

/** What happened to a message, derived from any of its rows. */
export interface Delivery {
  /** The row of its sending, if it is known. */
  readonly send: number | undefined;
  /** The row of its end, if it is known. */
  readonly end: number | undefined;
  readonly isLost: boolean;
  readonly isCopy: boolean;
  readonly isLate: boolean;
}

/** A message is late if it takes this many times the median latency. */
const LATE = 2.5;

export function deliveryOf(trace: Trace, row: number): Delivery {
  const isSend = trace.kind(row) === "send";
  const [send, end] = isSend ? [row, trace.pair(row)] : [trace.pair(row), row];
  const isLost = end !== undefined && trace.kind(end) === "drop";
  const duration = send === undefined || end === undefined ? 0 : trace.at(end) - trace.at(send);
  return { send, end, isLost, isCopy: trace.isCopy(row), isLate: !isLost && duration > LATE * trace.medianLatency };
}

function describeMessage(trace: Trace, row: number, commands: Commands | undefined): string {
  const { send, end, isLost, isCopy, isLate } = deliveryOf(trace, row);
  const from = send === undefined ? "somebody" : trace.node(send);
  const to = trace.to(send ?? row) ?? trace.node(row);
  const facts = [
    send === undefined ? "its sending is not known" : `sent at ${seconds(trace.at(send))}`,
    end === undefined ? "lost or under way" : `${isLost ? "lost" : "arrived"} at ${seconds(trace.at(end))}`,
  ];
  if (isCopy) facts.push("doubled");
  if (isLate) facts.push("late");
  const involvesWitness = [from, to].some((id) => trace.witnesses.has(Number(id)));
  return `${from} to ${to}: ${payloadText(payloadOf(trace.text(row)), involvesWitness, commands)} (${facts.join(", ")})`;
}

const NOTE_KINDS: Record<MarkKind, Note["kind"]> = {
  start: "crash",
  crash: "crash",
  timeout: "vote",
  propose: "client",
  "pre-vote": "vote",
  election: "vote",
  leader: "leader",
  commit: "log",
  note: "log",
};

/** Most rows are heartbeats, which get no note. This bounds the search in a cluster where nothing else happens. */
const ROWS_PER_NOTE = 20;

/** Texts about the newest rows before a row, for recordings, which contain no explanations. */
export function notesBefore(trace: Trace, rows: number, max: number): readonly Note[] {
  const notes: Note[] = [];
  let others = 0;
  for (let row = rows - 1; row >= 0 && row > rows - ROWS_PER_NOTE * max && others < max; row -= 1) {
    const mark = markOf(trace, row);
    const isLost = trace.kind(row) === "drop";
    if (mark === undefined && !isLost) continue;
    if (!isLost) others += 1;
    const kind = mark === undefined ? "loss" : NOTE_KINDS[mark];
    notes.push({
      number: row,
      at: trace.at(row),
      line: trace.line(row),
      kind,
      nodes: [trace.node(row)],
      text: isLost ? describeLoss(trace, row) : describeRow(trace, row),
    });
  }
  return notes.reverse().reduce(withNote, []);
}

function describeLoss(trace: Trace, row: number): string {
  return `A message to ${trace.to(row) ?? trace.node(row)} was lost.`;
}
