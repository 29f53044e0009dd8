import { LogPosition, type ServerState } from "raftbare/simulator";

/** Why a follower has not voted for a candidate of its term, if the reason is its newer log (§5.4.1). */
export function refusal({ node }: ServerState, servers: readonly ServerState[]): string | undefined {
  if (node?.role !== "follower" || node.votedFor !== undefined) return undefined;
  const own = node.log.lastPosition;
  for (const { id, node: other } of servers) {
    if (other?.role !== "candidate" || other.isPreCandidate || other.currentTerm !== node.currentTerm) continue;
    const last = other.log.lastPosition;
    if (LogPosition.compare(own, last) <= 0) continue;
    const part = own.term > last.term ? "term" : "index";
    return `refuses ${id}: last ${part} ${own[part]} > ${last[part]}`;
  }
  return undefined;
}
