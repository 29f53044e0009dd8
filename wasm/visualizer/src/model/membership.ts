import type { ClusterConfig, ServerState } from "raftbare/simulator";
import { currentLeader } from "./log.js";

/** The latest configuration in the log of the leader, or in the longest log. */
export function currentConfig(servers: readonly ServerState[]): ClusterConfig | undefined {
  const known = currentLeader(servers)?.node?.log;
  if (hasMembers(known?.latestConfig)) return known!.latestConfig;
  const logs = servers.filter(({ isWitness }) => !isWitness).map(({ node, disk }) => (node ?? disk).log);
  const longest = logs.sort((one, other) => Number(other.lastPosition.index - one.lastPosition.index))[0];
  return longest?.latestConfig;
}

/** Whether a configuration names any voter. The log of a new node, or one that a recording does not tell, names none. */
export function hasMembers(config: ClusterConfig | undefined): boolean {
  return config !== undefined && config.voters.length > 0;
}

export type Membership = "voter" | "leaving" | "joining" | "non-voter" | "non-member";

export function membership(config: ClusterConfig | undefined, id: bigint): Membership {
  if (config === undefined) return "non-member";
  const isOldVoter = [...config.voters].includes(id);
  const isNewVoter = config.isJointConsensus ? [...config.newVoters].includes(id) : isOldVoter;
  if (isOldVoter) return isNewVoter ? "voter" : "leaving";
  if (isNewVoter) return "joining";
  return [...config.nonVoters].includes(id) ? "non-voter" : "non-member";
}
