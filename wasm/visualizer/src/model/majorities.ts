import type { ClusterConfig, ServerState } from "raftbare/simulator";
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
  readonly who: number;
  readonly text: string;
  readonly majorities: readonly Majority[];
}

function majority(name: string, voters: readonly bigint[], have: (id: number) => boolean): Majority {
  const ids = voters.map(Number);
  return { name, voters: ids, have: ids.filter(have), needed: Math.floor(ids.length / 2) + 1 };
}

function majorities(config: ClusterConfig, have: (id: number) => boolean): Majority[] {
  const isJoint = config.isJointConsensus;
  const old = majority(isJoint ? "old voters" : "voters", [...config.voters], have);
  return isJoint ? [old, majority("new voters", [...config.newVoters], have)] : [old];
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
  const inTerm = (term: bigint): string => (commands ? "" : ` in term ${term}`);
  const asked: Question[] = [];
  for (const { id, node } of servers) {
    if (node?.role !== "candidate") continue;
    const ballot = ballots.get(Number(id));
    const term = node.isPreCandidate ? node.currentTerm + 1n : node.currentTerm;
    const has = (voter: number): boolean => ballot?.term === term && ballot.from.includes(voter);
    const text = node.isPreCandidate ? `Would vote for ${id}${inTerm(term)}` : `Votes for ${id}${inTerm(term)}`;
    asked.push({ who: Number(id), text, majorities: majorities(node.log.latestConfig, has) });
  }
  const leader = presentLeader(servers);
  if (leader?.node === undefined) return asked;
  const { log, currentTerm, matchIndexes, durableIndex } = leader.node;
  const last = log.lastPosition.index;
  const has = (id: number): boolean => {
    const isStored = leader.disk.log.lastPosition.index >= last && durableIndex >= last;
    return BigInt(id) === leader.id ? isStored : (matchIndexes.get(BigInt(id)) ?? 0n) >= last;
  };
  const ballot = ballots.get(Number(leader.id));
  const isJustElected =
    log.entries.getEntry(last)?.type === "term" &&
    ![...matchIndexes].some(([id, index]) => id !== leader.id && index > 0n);
  if (isJustElected && ballot?.term === currentTerm) {
    const votes = majorities(log.latestConfig, (id) => ballot.from.includes(id));
    return [
      ...asked,
      { who: Number(leader.id), text: `Votes for ${leader.id}${inTerm(currentTerm)}`, majorities: votes },
    ];
  }
  const verb = servers.some(({ isWitness }) => isWitness) ? "acknowledged" : "stored";
  const entry = commands ? commands.get(`${log.lastPosition.term}/${last}`) : `entry ${last}`;
  if (entry === undefined) return asked;
  const isAlone = servers.some(({ alone, disk }) => alone === leader.id && disk.log.lastPosition.term === currentTerm);
  const text = isAlone
    ? `Voters that count for ${entry} of leader ${leader.id}`
    : `As far as leader ${leader.id} knows, ${entry} is ${verb} by`;
  asked.push({ who: Number(leader.id), text, majorities: majorities(log.latestConfig, has) });
  return asked;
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
