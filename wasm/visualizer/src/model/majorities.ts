import type { ClusterConfig, LogPosition, ServerState } from "raftbare/simulator";
import type { ReceivedVotes } from "../engine/moment.js";
import { currentLeader } from "./log.js";

/** A set of voters, and which of them have agreed. */
export interface Majority {
  readonly name: string;
  readonly voters: readonly number[];
  readonly have: readonly number[];
  readonly needed: number;
}

/** The votes or acknowledgements for a decision. It needs a majority, or both majorities in joint consensus. */
export interface Tally {
  /** The node that counts, if any does. */
  readonly who?: number;
  readonly text: string;
  readonly majorities: readonly Majority[];
  /** Whether a leader has its majorities for an entry of an older term, which that does not commit (§5.4.2). */
  readonly isOldTermMajority?: boolean;
}

/** An entry, what it is called, and the voters that count for it. */
export interface Subject {
  readonly position: LogPosition;
  readonly name: string;
  readonly config: ClusterConfig;
}

function majority(name: string, voters: readonly bigint[], have: (id: number) => boolean): Majority {
  const ids = voters.map(Number);
  return { name, voters: ids, have: ids.filter(have), needed: Math.floor(ids.length / 2) + 1 };
}

export function majorities(config: ClusterConfig, have: (id: number) => boolean): Majority[] {
  const isJoint = config.isJointConsensus;
  const old = majority(isJoint ? "old voters" : "voters", [...config.voters], have);
  return isJoint ? [old, majority("new voters", [...config.newVoters], have)] : [old];
}

/** The votes for a running node in its term, or its pre-votes for the next term. */
export function votes(
  { id, node }: ServerState,
  receivedVotes: ReadonlyMap<number, ReceivedVotes>,
  isSimplified: boolean,
): Tally {
  const { isPreCandidate, currentTerm, log } = node!;
  const received = receivedVotes.get(Number(id));
  const term = isPreCandidate ? currentTerm + 1n : currentTerm;
  const has = (voter: number): boolean => received?.term === term && received.from.includes(voter);
  const text = `${isPreCandidate ? "Would vote" : "Votes"} for ${id}${isSimplified ? "" : ` in term ${term}`}`;
  return { who: Number(id), text, majorities: majorities(log.latestConfig, has) };
}

/** The nodes that a leader counts for one of its entries. */
export function acknowledgements(
  leader: ServerState,
  servers: readonly ServerState[],
  { position: { term, index }, name, config }: Subject,
): Tally {
  const { currentTerm, commitIndex, matchIndexes, durableIndex } = leader.node!;
  const has = (id: number): boolean => {
    const isStored = leader.disk.log.lastPosition.index >= index && durableIndex >= index;
    return BigInt(id) === leader.id ? isStored : (matchIndexes.get(BigInt(id)) ?? 0n) >= index;
  };
  const verb = servers.some(({ isWitness }) => isWitness) ? "acknowledged" : "stored";
  const hasGrant = servers.some(({ alone, disk }) => alone === leader.id && disk.log.lastPosition.term === currentTerm);
  const text = hasGrant
    ? `Voters that count for ${name} of leader ${leader.id}`
    : `As far as leader ${leader.id} knows, ${name} is ${verb} by`;
  const counted = majorities(config, has);
  const isUncommittedOfOldTerm = commitIndex < index && term !== currentTerm;
  const isOldTermMajority = isUncommittedOfOldTerm && counted.every(({ have, needed }) => have.length >= needed);
  return { who: Number(leader.id), text, majorities: counted, isOldTermMajority };
}

/**
 * Returns the open decisions of the candidates and the leader. For the leader, that is its election until a follower
 * has replied. With `commands`, the texts are for a simplified stage: they name commands, and no indexes or terms.
 */
export function tallies(
  servers: readonly ServerState[],
  receivedVotes: ReadonlyMap<number, ReceivedVotes>,
  commands?: ReadonlyMap<string, string>,
): Tally[] {
  const votesFor = (server: ServerState): Tally => votes(server, receivedVotes, commands !== undefined);
  const elections = servers.filter(({ node }) => node?.role === "candidate").map(votesFor);
  const leader = currentLeader(servers);
  if (leader?.node === undefined) return elections;
  const { log, currentTerm, matchIndexes } = leader.node;
  const { term, index } = log.lastPosition;
  const isJustElected =
    log.entries.getEntry(index)?.type === "term" &&
    ![...matchIndexes].some(([id, match]) => id !== leader.id && match > 0n);
  if (isJustElected && receivedVotes.get(Number(leader.id))?.term === currentTerm)
    return [...elections, votesFor(leader)];
  const name = commands ? commands.get(`${term}/${index}`) : `entry ${index}`;
  if (name === undefined) return elections;
  return [
    ...elections,
    acknowledgements(leader, servers, { position: log.lastPosition, name, config: log.latestConfig }),
  ];
}
