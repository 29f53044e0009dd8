import type { ClusterConfig } from "../../config.js";
import type { LogEntries } from "../../entries.js";
import { share } from "./share.js";
import type { ClusterState } from "./state.js";

/** The members of a cluster, each list in ascending order. */
export interface SimulatedMembers {
  readonly voters: readonly number[];
  /** The future voters during joint consensus, when decisions need a majority of both lists. Otherwise empty. */
  readonly newVoters: readonly number[];
  /** The learners. */
  readonly nonVoters: readonly number[];
}

/** A log entry of a {@link SimulatedNode}. */
export interface SimulatedEntry {
  readonly index: number;
  readonly term: number;
  /** `term` is the first entry of a leader. */
  readonly type: "command" | "term" | "clusterConfig";
  /** The text of the command, if it has one. */
  readonly command: string | null;
  /** Present on a `clusterConfig` entry. */
  readonly members?: SimulatedMembers;
}

type SimulatedLog = readonly SimulatedEntry[];

/** All that a log was derived from, and the shape that it had. */
interface Source {
  /** The notation is short, since it counts consecutive commands. */
  readonly notation: string;
  readonly commands: ClusterState["commands"];
  readonly length: number;
  readonly firstEntry: SimulatedEntry | undefined;
  readonly lastEntry: SimulatedEntry | undefined;
}

const sources = new WeakMap<SimulatedLog, Source>();

/** Pages in plain JavaScript call `reverse`, `pop` or `splice` on a log, although its type is read-only. */
function isIntact(log: SimulatedLog): boolean {
  const source = sources.get(log);
  return source?.length === log.length && source.firstEntry === log[0] && source.lastEntry === log.at(-1);
}

/** Log entries as data. `earlier` can be any earlier result: it saves time and lends its objects, but changes no value. */
export function logOf(
  entries: LogEntries,
  commands: ClusterState["commands"],
  earlier: SimulatedLog = [],
): SimulatedLog {
  const before = isIntact(earlier) ? earlier : [];
  const notation = String(entries);
  const source = sources.get(before);
  const hasSameTexts = source?.commands === commands;
  if (hasSameTexts && source.notation === notation) return before;

  const log: SimulatedEntry[] = [];
  const first = Number(entries.prevPosition.index) + 1;
  const knownAt = (index: number): SimulatedEntry | undefined => before[index - (before[0]?.index ?? 0)];
  const commandAt = (term: number, index: number): SimulatedEntry => {
    const known = knownAt(index);
    const isKnown = known?.type === "command" && known.term === term;
    if (isKnown && hasSameTexts) return known;
    const command = commands.get(`${term}/${index}`) ?? null;
    return isKnown && known.command === command ? known : { index, term, type: "command", command };
  };
  let term = Number(entries.prevPosition.term);
  for (const item of entries.items()) {
    if (item.type === "commands") {
      for (let left = Number(item.count); left > 0; left -= 1) log.push(commandAt(term, first + log.length));
      continue;
    }
    if (item.type === "term") term = Number(item.term);
    const entry = { ...commandAt(term, first + log.length), type: item.type };
    log.push(share(knownAt(entry.index), item.type === "term" ? entry : { ...entry, members: membersOf(item.config) }));
  }
  const result = log.length === before.length && log.every((entry, at) => entry === before[at]) ? before : log;
  sources.set(result, { notation, commands, length: result.length, firstEntry: result[0], lastEntry: result.at(-1) });
  return result;
}

function membersOf({ voters, newVoters, nonVoters }: ClusterConfig): SimulatedMembers {
  return { voters: voters.map(Number), newVoters: newVoters.map(Number), nonVoters: nonVoters.map(Number) };
}
