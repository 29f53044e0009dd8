import type { ClusterConfig, LogPosition, ServerState } from "raftbare/simulator";
import type { Ballot } from "../engine/moment.js";
import { presentLeader } from "./log.js";

/** A set of voters, and which of them have agreed. */
export interface Majority {
  readonly name: string;
  readonly voters: readonly number[];
  readonly have: readonly number[];
  readonly needed: number;
}

/** A question that needs a majority, or both majorities in joint consensus. */
export interface Question {
  /** The node that counts, if any does. */
  readonly who?: number;
  readonly text: string;
  readonly majorities: readonly Majority[];
  /** Whether a leader has its majorities for an entry of an older term, which that does not commit (§5.4.2). */
  readonly isNotEnough?: boolean;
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
  ballots: ReadonlyMap<number, Ballot>,
  isSimplified: boolean,
): Question {
  const { isPreCandidate, currentTerm, log } = node!;
  const ballot = ballots.get(Number(id));
  const term = isPreCandidate ? currentTerm + 1n : currentTerm;
  const has = (voter: number): boolean => ballot?.term === term && ballot.from.includes(voter);
  const text = `${isPreCandidate ? "Would vote" : "Votes"} for ${id}${isSimplified ? "" : ` in term ${term}`}`;
  return { who: Number(id), text, majorities: majorities(log.latestConfig, has) };
}

/** The nodes that a leader counts for one of its entries. */
export function acknowledgements(
  leader: ServerState,
  servers: readonly ServerState[],
  { position: { term, index }, name, config }: Subject,
): Question {
  const { currentTerm, commitIndex, matchIndexes, durableIndex } = leader.node!;
  const has = (id: number): boolean => {
    const isStored = leader.disk.log.lastPosition.index >= index && durableIndex >= index;
    return BigInt(id) === leader.id ? isStored : (matchIndexes.get(BigInt(id)) ?? 0n) >= index;
  };
  const verb = servers.some(({ isWitness }) => isWitness) ? "acknowledged" : "stored";
  const isAlone = servers.some(({ alone, disk }) => alone === leader.id && disk.log.lastPosition.term === currentTerm);
  const text = isAlone
    ? `Voters that count for ${name} of leader ${leader.id}`
    : `As far as leader ${leader.id} knows, ${name} is ${verb} by`;
  const counted = majorities(config, has);
  const isOpenAndOld = commitIndex < index && term !== currentTerm;
  const isNotEnough = isOpenAndOld && counted.every(({ have, needed }) => have.length >= needed);
  return { who: Number(leader.id), text, majorities: counted, isNotEnough };
}

/**
 * Returns the open decisions of the candidates and the leader. For the leader, that is its election until a follower
 * has replied. With `commands`, the texts are for a simplified stage: they name commands, and no indexes or terms.
 */
export function questions(
  servers: readonly ServerState[],
  ballots: ReadonlyMap<number, Ballot>,
  commands?: ReadonlyMap<string, string>,
): Question[] {
  const votesFor = (server: ServerState): Question => votes(server, ballots, commands !== undefined);
  const asked = servers.filter(({ node }) => node?.role === "candidate").map(votesFor);
  const leader = presentLeader(servers);
  if (leader?.node === undefined) return asked;
  const { log, currentTerm, matchIndexes } = leader.node;
  const { term, index } = log.lastPosition;
  const isJustElected =
    log.entries.getEntry(index)?.type === "term" &&
    ![...matchIndexes].some(([id, match]) => id !== leader.id && match > 0n);
  if (isJustElected && ballots.get(Number(leader.id))?.term === currentTerm) return [...asked, votesFor(leader)];
  const name = commands ? commands.get(`${term}/${index}`) : `entry ${index}`;
  if (name === undefined) return asked;
  return [...asked, acknowledgements(leader, servers, { position: log.lastPosition, name, config: log.latestConfig })];
}

/** The latest configuration in the log of the leader, or in the longest log. */
export function presentConfig(servers: readonly ServerState[]): ClusterConfig | undefined {
  const known = presentLeader(servers)?.node?.log;
  if (known !== undefined) return known.latestConfig;
  const logs = servers.filter(({ isWitness }) => !isWitness).map(({ node, disk }) => (node ?? disk).log);
  const longest = logs.sort((one, other) => Number(other.lastPosition.index - one.lastPosition.index))[0];
  return longest?.latestConfig;
}

export type Membership = "voter" | "leaving" | "joining" | "non-voter" | "stranger";

export function membership(config: ClusterConfig | undefined, id: bigint): Membership {
  if (config === undefined) return "stranger";
  const [old, joining, non] = [config.voters, config.newVoters, config.nonVoters].map((set) => [...set].includes(id));
  if (!config.isJointConsensus) return old ? "voter" : non ? "non-voter" : "stranger";
  return old && joining ? "voter" : old ? "leaving" : joining ? "joining" : non ? "non-voter" : "stranger";
}
