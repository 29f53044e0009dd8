import type { LogEntries } from "../../entries.js";
import type { Role } from "../../status.js";
import type { ServerState, Violation } from "../state.js";
import type { ClusterEvent } from "./events.js";
import { type SimulatedMessage, messageOf } from "./message.js";
import type { ClusterState, Timer } from "./state.js";

/** A log entry of a {@link SimulatedNode}. */
export interface SimulatedEntry {
  readonly index: number;
  readonly term: number;
  /** `term` is the first entry of a leader. */
  readonly type: "command" | "term" | "clusterConfig";
  /** The text of the command, if it has one. */
  readonly command: string | null;
}

/** A node as data. */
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
  /** The leader that this node knows of. */
  readonly leader: number | null;
  /** The log, without the entries that a snapshot has replaced. */
  readonly log: readonly SimulatedEntry[];
  /** The index of the last entry on its disk. */
  readonly storedIndex: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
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
  /** The links that are cut, each in one direction. */
  readonly cuts: readonly { readonly from: number; readonly to: number }[];
  /** The newest events, up to 100. */
  readonly events: readonly ClusterEvent[];
  /** The violated guarantee. Nothing more happens then. */
  readonly violation: Violation | null;
}

/**
 * Takes a snapshot that shares all unchanged parts with `before`. `isSameFuture` is false if `before` can have other
 * entries at the same positions.
 */
export function takeSnapshot(
  state: ClusterState,
  events: readonly ClusterEvent[],
  before: ClusterSnapshot | undefined,
  isSameFuture: boolean,
): ClusterSnapshot {
  const { world, now: time, timers, flights, broken, commands } = state;
  const ids = [...state.outline.keys()];
  const links = ids.flatMap((from) => ids.map((to) => ({ from, to })));
  const violation = broken.find(({ isFatal }) => isFatal);
  const snapshot: ClusterSnapshot = {
    time,
    nodes: world.servers.map((server) => {
      const id = Number(server.id);
      const known = isSameFuture ? before?.nodes.find((node) => node.id === id)?.log : undefined;
      return nodeOf(server, timers.get(id), known ?? [], commands);
    }),
    messages: [...flights.values()].map(messageOf).sort((one, other) => one.id - other.id),
    cuts: links.filter(({ from, to }) => world.isCut(BigInt(from), BigInt(to))),
    events,
    violation: violation === undefined ? null : { property: violation.property, detail: violation.detail },
  };
  return share(before, snapshot);
}

function nodeOf(
  { id, isWitness, alone, node, disk, applied }: ServerState,
  timer: Timer | undefined,
  logBefore: SimulatedNode["log"],
  commands: ClusterState["commands"],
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
    leader: numberOf(node?.leaderId),
    log: logOf(log.entries, logBefore, commands),
    storedIndex: Number(disk.log.lastPosition.index),
    commitIndex: Number(node?.commitIndex ?? 0n),
    appliedIndex: Number(applied),
    voters: [...new Set([...voters, ...newVoters].map(Number))],
    timer: timer ?? null,
  };
}

/** Log entries as data. Up to the last position that both logs contain, they are equal (Log Matching, §5.3). */
function logOf(
  entries: LogEntries,
  before: SimulatedNode["log"],
  commands: ClusterState["commands"],
): SimulatedNode["log"] {
  const common = before.findLast(({ term, index }) => entries.contains({ term: BigInt(term), index: BigInt(index) }));
  const first = Number(entries.prevPosition.index) + 1;
  const log = common === undefined ? [] : before.filter(({ index }) => index >= first && index <= common.index);
  const next = log.length > 0 ? common!.index + 1 : first;
  for (let index = next; index < first + entries.length; index += 1) {
    const place = BigInt(index);
    const [term, { type }] = [Number(entries.getTerm(place)), entries.getEntry(place)!];
    log.push({ index, term, type, command: commands.get(`${term}/${index}`) ?? null });
  }
  return log.length === before.length && next === first + entries.length ? before : log;
}

function numberOf(value: bigint | undefined): number | null {
  return value === undefined ? null : Number(value);
}

/**
 * Returns `before` if `next` equals it; else `next`, in which each part that equals its counterpart in `before` is
 * replaced by that. Counterparts in lists have the same `id` or `index`, or the same place.
 */
export function share<T>(before: unknown, next: T): T {
  if (before === next || !isObject(before) || !isObject(next)) return next;
  const known = Array.isArray(before) ? counterparts(before) : (key: string): unknown => before[key];
  const keys = Object.keys(next);
  let isSame = keys.length === Object.keys(before).length;
  for (const key of keys) {
    const part = share(known(key, next[key]), next[key]);
    isSame &&= part === before[key];
    (next as Record<string, unknown>)[key] = part;
  }
  return isSame ? (before as T) : next;
}

/** Finds the counterpart of an element. */
function counterparts(list: readonly unknown[]): (place: string, element: unknown) => unknown {
  const same = new Set(list);
  const byName = new Map(list.map((element, place) => [nameOf(String(place), element), element]));
  return (place, element) => (same.has(element) ? element : byName.get(nameOf(place, element)));
}

function nameOf(place: string, element: unknown): unknown {
  return isObject(element) ? (element.id ?? element.index ?? place) : place;
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null;
}
