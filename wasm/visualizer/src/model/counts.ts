import type { ServerState } from "raftbare/simulator";
import type { VisibleMoment } from "../engine/timeline.js";
import { currentLeader } from "./log.js";
import { type Tally, type Subject, acknowledgements, majorities, votes } from "./majorities.js";
import { currentConfig } from "./membership.js";

/** The votes for a node, while it stands for election or leads. */
interface VoteCount {
  readonly votesFor: number;
}

interface EntryCount {
  /** A command, or the index of one of Raft's own entries in the leader's log. */
  readonly entry: string | number;
  /** The leader whose acknowledgements are counted. Without one, the count is that of the disks that have the entry. */
  readonly knownTo?: number;
}

/** What a step of a lesson counts under the stage. `"read"` counts the confirmations of the newest read. */
export type Count = VoteCount | EntryCount | "read";

/** The tallies for these counts, without those whose subject does not exist at this moment. */
export function counted(
  counts: readonly Count[],
  servers: readonly ServerState[],
  moment: VisibleMoment,
  isSimplified = false,
): Tally[] {
  return counts.flatMap((count) => {
    if (count === "read") return readTally(servers, moment) ?? [];
    if ("entry" in count) return entryTally(count, servers, moment, counts.length > 1) ?? [];
    const candidate = servers.find(({ id }) => Number(id) === count.votesFor);
    return candidate?.node && candidate.node.role !== "follower"
      ? votes(candidate, moment.receivedVotes, isSimplified)
      : [];
  });
}

function readTally(servers: readonly ServerState[], { reads }: VisibleMoment): Tally | undefined {
  const read = reads.at(-1);
  const config = currentConfig(servers);
  if (read?.token === undefined || read.status === "failed" || config === undefined) return undefined;
  const text = `For this read, leader ${read.node} is confirmed by`;
  return { who: read.node, text, majorities: majorities(config, (id) => read.confirmedBy.includes(id)) };
}

/** A brief text leaves room for a second count on a phone. */
function entryTally(
  count: EntryCount,
  servers: readonly ServerState[],
  moment: VisibleMoment,
  isBrief: boolean,
): Tally | undefined {
  const { entry, knownTo } = count;
  const subject = typeof entry === "string" ? command(entry, servers, moment) : ownEntry(BigInt(entry), servers);
  if (subject === undefined) return undefined;
  if (knownTo === undefined) return copies(subject, servers);
  const leader = servers.find(({ id }) => Number(id) === knownTo);
  if (leader?.node?.role !== "leader" || !leader.node.log.entries.contains(subject.position)) return undefined;
  const tally = acknowledgements(leader, servers, subject);
  return isBrief ? { ...tally, text: `Leader ${knownTo}: ${subject.name} on` } : tally;
}

function command(name: string, servers: readonly ServerState[], { commands }: VisibleMoment): Subject | undefined {
  const [position] = [...commands].find(([, text]) => text === name) ?? [];
  const [term, index] = position?.split("/").map(BigInt) ?? [];
  const config = currentConfig(servers);
  if (term === undefined || index === undefined || config === undefined) return undefined;
  return { position: { term, index }, name, config };
}

function ownEntry(index: bigint, servers: readonly ServerState[]): Subject | undefined {
  const log = currentLeader(servers)?.node?.log;
  const entry = log?.entries.getEntry(index);
  if (log === undefined || entry === undefined) return undefined;
  const position = { term: log.entries.getTerm(index)!, index };
  if (entry.type !== "clusterConfig") {
    return { position, name: `the entry of term ${position.term}`, config: log.latestConfig };
  }
  // A configuration is committed by its own voters, even if the leader has appended the next one since.
  return { position, name: entry.config.isJointConsensus ? "the joint entry" : "the new list", config: entry.config };
}

function copies({ position, name, config }: Subject, servers: readonly ServerState[]): Tally {
  const holders = servers.filter(({ disk, isWitness }) => !isWitness && disk.log.entries.contains(position));
  const has = (id: number): boolean => holders.some((holder) => Number(holder.id) === id);
  return { text: `Disks with ${name}`, majorities: majorities(config, has) };
}
