import type { Role } from "../../status.js";
import type { ServerState, Violation } from "../state.js";
import type { ClusterEvent } from "./events.js";
import { type SimulatedEntry, logOf } from "./log.js";
import { type SimulatedMessage, endOf, messageOf } from "./message.js";
import { areEqual, share } from "./share.js";
import type { ClusterState, Timer } from "./state.js";

/**
 * A node as data. A cluster always sets `receivedVotes`, `snapshotIndex` and `matchIndexes`; you may omit them in a node
 * of your own.
 */
export interface SimulatedNode {
  readonly id: number;
  /** Present on a witness. It has no log and knows no voters; `storedIndex` is that of its one position. */
  readonly isWitness?: true;
  /** Present on a witness that has let this leader go on alone: it counts for that leader's entries after `storedIndex`. */
  readonly alone?: number;
  /** While the node is down, the other properties are those on its disk. */
  readonly role: Role | "down";
  readonly term: number;
  readonly votedFor: number | null;
  /** The nodes whose votes have reached this candidate or leader in its term, with itself. Empty on other nodes. */
  readonly receivedVotes?: readonly number[];
  /** Present on a candidate in the pre-vote phase. Its `receivedVotes` are pre-votes for the next term. */
  readonly isPreCandidate?: true;
  /** The leader that this node knows of. */
  readonly leader: number | null;
  /** The log, without the entries that a snapshot has replaced. */
  readonly log: readonly SimulatedEntry[];
  /** The index of the last entry that its snapshot has replaced; 0 without a snapshot. */
  readonly snapshotIndex?: number;
  /** The index of the last entry on its disk. */
  readonly storedIndex: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  /** On a leader, by node ID: the index up to which it knows each member's log to match its own. Empty on other nodes. */
  readonly matchIndexes?: Readonly<Record<number, number>>;
  /** The voters, with the future ones during a change. */
  readonly voters: readonly number[];
  /** The election timer or, on a leader, the heartbeat timer. */
  readonly timer: Timer | null;
}

/**
 * A simulated cluster as plain data, which `JSON.stringify` and `structuredClone` take. All times are in simulated
 * microseconds. Parts that have not changed stay the same objects.
 */
export interface ClusterSnapshot {
  readonly time: number;
  readonly nodes: readonly SimulatedNode[];
  /** The messages in flight, oldest first. */
  readonly messages: readonly SimulatedMessage[];
  /**
   * The messages that are running into a cut link, oldest first, and at most 100. Each has `isLost` and a negative `id`,
   * and no act takes it. A cluster always sets this field; you may omit it in a snapshot of your own.
   */
  readonly blockedMessages?: readonly SimulatedMessage[];
  /** The links that are cut, each in one direction. */
  readonly cuts: readonly { readonly from: number; readonly to: number }[];
  /** The newest events, up to 100. */
  readonly events: readonly ClusterEvent[];
  /** The violated guarantee. Nothing more happens then. */
  readonly violation: Violation | null;
}

/** Takes a snapshot that shares all unchanged parts with `before`. Its values do not depend on `before`. */
export function takeSnapshot(
  state: ClusterState,
  events: readonly ClusterEvent[],
  before: ClusterSnapshot | undefined,
): ClusterSnapshot {
  const { world, now: time, flights, blocked, broken } = state;
  const ids = [...state.outline.keys()];
  const links = ids.flatMap((from) => ids.map((to) => ({ from, to })));
  const violation = broken.find(({ isFatal }) => isFatal);
  const hasSameEvents =
    before?.events.length === events.length && events.every((event, at) => areEqual(before.events[at], event));
  const snapshot: ClusterSnapshot = {
    time,
    nodes: world.servers.map((server) => {
      const known = before?.nodes.find((node) => node.id === Number(server.id));
      return nodeOf(server, state, known);
    }),
    messages: [...flights.values()].map(messageOf).sort((one, other) => one.id - other.id),
    blockedMessages: blocked.filter((flight) => time < endOf(flight)).map(messageOf),
    cuts: links.filter(({ from, to }) => world.isCut(BigInt(from), BigInt(to))),
    events: hasSameEvents ? before.events : events,
    violation: violation === undefined ? null : { property: violation.property, detail: violation.detail },
  };
  return share(before, snapshot, ["log", "events"]);
}

/** Whether a later snapshot shows anything new. Old events drop out even after a line without effect: that is no news. */
export function hasNews(before: ClusterSnapshot, after: ClusterSnapshot): boolean {
  const newest = after.events.at(-1);
  if (newest !== undefined && !areEqual(before.events.at(-1), newest)) return true;
  return !areEqual(before, { ...after, events: before.events });
}

function nodeOf(
  { id, isWitness, alone, node, disk, applied }: ServerState,
  { timers, tallies, commands }: ClusterState,
  before: SimulatedNode | undefined,
): SimulatedNode {
  const { currentTerm, votedFor, log } = node ?? disk;
  const { voters, newVoters } = log.latestConfig;
  return {
    id: Number(id),
    ...(isWitness && { isWitness }),
    ...(alone !== undefined && { alone: Number(alone) }),
    role: node?.role ?? "down",
    term: Number(currentTerm),
    votedFor: numberOf(votedFor),
    receivedVotes: tallies.get(Number(id))?.voters ?? [],
    ...(node?.isPreCandidate && { isPreCandidate: true }),
    leader: numberOf(node?.leaderId),
    log: logOf(log.entries, commands, before?.log),
    snapshotIndex: isWitness ? 0 : Number(log.snapshotPosition.index),
    storedIndex: Number(disk.log.lastPosition.index),
    commitIndex: Number(node?.commitIndex ?? 0n),
    appliedIndex: Number(applied),
    matchIndexes: Object.fromEntries([...(node?.matchIndexes ?? [])].map(([member, index]) => [member, Number(index)])),
    voters: [...new Set([...voters, ...newVoters].map(Number))],
    timer: timers.get(Number(id)) ?? null,
  };
}

function numberOf(value: bigint | undefined): number | null {
  return value === undefined ? null : Number(value);
}
