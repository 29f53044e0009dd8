import type { Action } from "../../action.js";
import type { Role } from "../../status.js";
import type { NodeSummary, Played, Recorded } from "../played.js";
import type { ScriptEvent } from "../script-event.js";
import type { Write } from "../state.js";
import { type Flight, type SimulatedMessage, messageOf, sentOverCuts } from "./message.js";
import type { ClusterState } from "./state.js";

/** Data that a node has stored: its term, its vote, log entries, or a snapshot. */
export type StoredPart = "term" | "vote" | "entries" | "snapshot";

type EventBody =
  | { readonly type: "started" | "crashed" | "timedOut"; readonly node: number }
  /** A message has left. It says when it arrives. */
  | { readonly type: "sent"; readonly node: number; readonly message: SimulatedMessage }
  | { readonly type: "received"; readonly node: number; readonly message: SimulatedMessage }
  /** A message was lost: on its way, or because its receiver is down. `node` has sent it. */
  | { readonly type: "lost"; readonly node: number; readonly message: SimulatedMessage }
  | { readonly type: "stored"; readonly node: number; readonly what: StoredPart }
  /** A witness has stored its term, its vote and its position, which has this index. It lets `alone` go on alone. */
  | { readonly type: "witnessStored"; readonly node: number; readonly index: number; readonly alone?: number }
  | { readonly type: "changedRole"; readonly node: number; readonly role: Role; readonly term: number }
  | { readonly type: "changedTerm"; readonly node: number; readonly term: number }
  | { readonly type: "voted"; readonly node: number; readonly for: number; readonly term: number }
  /** A client or an operator has proposed an entry. `index` is `null` if the node has refused. */
  | { readonly type: "proposed"; readonly node: number; readonly index: number | null }
  /** A node knows that all entries up to this index are committed. */
  | { readonly type: "committed"; readonly node: number; readonly index: number }
  /** A node has applied all entries up to this index. */
  | { readonly type: "applied"; readonly node: number; readonly index: number };

/**
 * Something that happened in a {@link Cluster}, as plain data. `time` is in simulated microseconds. Later versions may
 * add types.
 */
export type ClusterEvent = EventBody & { readonly time: number };

const INPUTS: Partial<Record<Recorded["did"], "started" | "crashed" | "timedOut">> = {
  start: "started",
  crash: "crashed",
  timeout: "timedOut",
};

const STORED: Partial<Record<Action["type"], StoredPart>> = {
  saveCurrentTerm: "term",
  saveVotedFor: "vote",
  appendLogEntries: "entries",
};

const WRITTEN: Record<Write["type"], readonly StoredPart[]> = {
  hardState: ["term", "vote"],
  entries: ["entries"],
  snapshot: ["snapshot"],
};

/** The summaries of the nodes, and the messages in flight. */
export type Surroundings = Readonly<Pick<ClusterState, "outline" | "flights">>;

/** A line and its results, in depth. */
export interface StepResults {
  readonly line: string;
  readonly at: number;
  readonly played: Played;
  readonly before: Surroundings;
  readonly after: Surroundings;
}

/** The events of a step: first inputs, then changes of the nodes, then messages that they have sent. */
export function eventsOf(step: StepResults): ClusterEvent[] {
  const { played, before, after, at: time } = step;
  const bodies: EventBody[] = [];
  for (const { node, did } of played.recorded) {
    const type = INPUTS[did];
    if (type !== undefined) bodies.push({ type, node: Number(node) });
  }
  for (const event of played.details) bodies.push(...bodiesOf(step, event));
  for (const [node, now] of after.outline) {
    if (now !== undefined) bodies.push(...changes(node, before.outline.get(node), now));
  }
  for (const flight of after.flights.values()) {
    if (!before.flights.has(flight.number))
      bodies.push({ type: "sent", node: flight.from, message: messageOf(flight) });
  }
  bodies.push(...lostAtOnce(step));
  return bodies.map((body) => ({ time, ...body }));
}

/** Messages over links that are cut. */
function lostAtOnce({ line, played, at }: StepResults): EventBody[] {
  return sentOverCuts(line, played).map(({ from, to, text, payload }) => {
    const flight = { number: 0, from: Number(from), to: Number(to), text, payload };
    return { type: "lost", node: flight.from, message: messageOf({ ...flight, ...atOnce(at, true) }) };
  });
}

function atOnce(time: number, isLost: boolean): Pick<Flight, "sentAt" | "arrivesAt" | "isLost" | "isHeld"> {
  return { sentAt: time, arrivesAt: time, isLost, isHeld: false };
}

function bodiesOf({ before, after, played, at }: StepResults, event: ScriptEvent): EventBody[] {
  switch (event.type) {
    case "received":
    case "unheard":
    case "lost": {
      const { number, from, to, text, payload } = event.message;
      const isHeard = event.type === "received";
      const flight = { number: Number(number), from: Number(from), to: Number(to), text, payload };
      const known = before.flights.get(flight.number) ?? { ...flight, ...atOnce(at, !isHeard) };
      const message = messageOf(known);
      return [{ type: isHeard ? "received" : "lost", node: isHeard ? message.to : message.from, message }];
    }
    case "executed": {
      const node = Number(event.node);
      if (after.outline.get(node)?.isAsynchronous === true) return [];
      const parts = event.actions.flatMap(({ type }) => STORED[type] ?? []);
      return parts.map((what) => ({ type: "stored", node, what }));
    }
    case "wrote":
      return event.writes.flatMap(({ type }) =>
        WRITTEN[type].map((what) => ({ type: "stored", node: Number(event.node), what })),
      );
    case "witnessStored": {
      const { lastPosition, alone } = event.record;
      const stored = { index: Number(lastPosition.index), ...(alone !== undefined && { alone: Number(alone) }) };
      return [{ type: "witnessStored", node: Number(event.node), ...stored }];
    }
    case "answered": {
      const last = event.positions.at(-1);
      if (last === undefined || !played.recorded.some(({ did }) => did === "propose")) return [];
      return [{ type: "proposed", node: Number(event.node), index: last.index === 0n ? null : Number(last.index) }];
    }
    default:
      return [];
  }
}

function changes(node: number, before: NodeSummary | undefined, now: NodeSummary): EventBody[] {
  const bodies: EventBody[] = [];
  const term = Number(now.currentTerm);
  if (before !== undefined && before.currentTerm !== now.currentTerm) bodies.push({ type: "changedTerm", node, term });
  if (before !== undefined && before.role !== now.role)
    bodies.push({ type: "changedRole", node, role: now.role, term });
  const isNewVote = before?.votedFor !== now.votedFor || before?.currentTerm !== now.currentTerm;
  if (before !== undefined && isNewVote && now.votedFor !== undefined) {
    bodies.push({ type: "voted", node, for: Number(now.votedFor), term });
  }
  const { commitIndex, applied } = now;
  if (commitIndex > (before?.commitIndex ?? 0n)) bodies.push({ type: "committed", node, index: Number(commitIndex) });
  if (applied > (before?.applied ?? 0n)) bodies.push({ type: "applied", node, index: Number(applied) });
  return bodies;
}
