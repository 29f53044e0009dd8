import type { Played } from "../played.js";
import { messageKind } from "./message.js";
import type { ClusterState } from "./state.js";

/** Counts the votes that have reached each node after a line. A leader does not keep them, so its messages tell. */
export function updateVotes({ outline, tallies }: ClusterState, { details, recorded }: Played): void {
  for (const [id, node] of outline) {
    if (node === undefined || node.role === "follower") {
      tallies.delete(id);
      continue;
    }
    const isPreVote = node.isPreCandidate;
    const term = isPreVote ? node.currentTerm + 1n : node.currentTerm;
    const tally = tallies.get(id);
    // A pre-vote is repeated for the same term.
    const isRetry = isPreVote && recorded.some((event) => event.did === "timeout" && Number(event.node) === id);
    const isSameElection = tally?.term === term && tally.isPreVote === isPreVote && !isRetry;
    if (!isSameElection) tallies.set(id, { term, isPreVote, voters: [id] });
  }
  for (const event of details) {
    if (event.type !== "received" || event.message.payload.type !== "message") continue;
    const reply = event.message.payload.message;
    if (reply.type !== "requestVoteReply" || !reply.voteGranted) continue;
    const candidate = Number(event.message.to);
    const tally = tallies.get(candidate);
    if (tally?.term !== reply.term || tally.isPreVote !== (messageKind(reply) === "preVoteReply")) continue;
    const voters = [...new Set(tally.voters).add(Number(reply.from))].sort((one, other) => one - other);
    tallies.set(candidate, { ...tally, voters });
  }
}
