import { type Flight, LogPosition, type ServerState } from "raftbare/simulator";
import type { VisibleMoment } from "../engine/timeline.js";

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

/**
 * Returns whether a response rejects the first entries of a new leader (§5.3). A response has no flag for that, only a
 * position: in a rejection, the leader lacks it, or it lies before the start of the leader's newest request.
 */
export function isRejection(
  { from, to, payload }: Flight,
  servers: readonly ServerState[],
  { next }: VisibleMoment,
): boolean {
  if (payload.type !== "message" || payload.message.type !== "appendEntriesReply") return false;
  const { term, lastPosition } = payload.message;
  const leader = servers.find(({ id }) => Number(id) === to)?.node;
  if (leader?.role !== "leader" || lastPosition.term === term) return false;
  return (
    !leader.log.entries.contains(lastPosition) || Number(lastPosition.index) + 1 < (next.get(`${to}>${from}`) ?? 0)
  );
}
