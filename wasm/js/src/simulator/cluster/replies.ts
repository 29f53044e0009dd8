// A reply to entries has no flag for success, only a position. Its meaning follows from the call that it answers.
import type { Message } from "../../message.js";
import { LogPosition } from "../../position.js";
import type { Played } from "../played.js";
import type { Flying } from "../state.js";
import type { Call, ClusterState } from "./state.js";

type Reply = Extract<Message, { type: "appendEntriesReply" }>;

const MAX_CALLS_PER_NODE = 50;

/** Notes the calls that a line has delivered. */
export function updateReceivedCalls({ receivedCalls }: ClusterState, { details }: Played): void {
  for (const event of details) {
    if (event.type !== "received") continue;
    const { to, payload } = event.message;
    if (payload.type === "snapshot") {
      // A snapshot can change the position in a reply that is not sent yet.
      receivedCalls.delete(to);
    } else if (payload.message.type === "appendEntriesCall") {
      const earlier = receivedCalls.get(to) ?? [];
      receivedCalls.set(to, [...earlier.slice(1 - MAX_CALLS_PER_NODE), payload.message]);
    }
  }
}

/** Whether a new message accepts the call that it answers. `undefined` if it is not a reply to entries, or if unknown. */
export function acceptanceOf(state: ClusterState, { from, to, payload }: Flying): boolean | undefined {
  if (payload.type !== "message" || payload.message.type !== "appendEntriesReply") return undefined;
  const reply = payload.message;
  const calls = state.receivedCalls.get(from)?.filter((call) => call.from === to) ?? [];
  const isWitness = state.witnesses.has(Number(from));
  const verdicts = new Set(calls.filter((call) => answers(reply, call)).map((call) => judge(call, reply, isWitness)));
  if (verdicts.size !== 1) return undefined;
  const [isAccepted] = verdicts;
  // A node merges its unsent replies, so an acknowledgement can stem from an older call that has arrived later.
  const laterCalls = calls.slice(calls.findLastIndex((call) => answers(reply, call)));
  const mayBeMerged = laterCalls.some(({ term, seqno }) => term === reply.term && seqno < reply.seqno);
  return isAccepted && mayBeMerged ? undefined : isAccepted;
}

/** The reply to a call of an older term has the sequence number 0. */
function answers(reply: Reply, call: Call): boolean {
  return call.term < reply.term ? reply.seqno === 0n : call.term === reply.term && call.seqno === reply.seqno;
}

/** §5.1, §5.3: compares the position in a reply with the entries of its call. */
function judge({ term, entries }: Call, reply: Reply, isWitness: boolean): boolean | undefined {
  if (term < reply.term) return false;
  const { lastPosition: position } = reply;
  const { prevPosition: prev, lastPosition: end } = entries;
  // Only an entry of the leader's own term is certain to be in the leader's log.
  if (LogPosition.compare(position, end) === 0 || (position.term === term && position.index > end.index)) return true;
  // A witness has no log, and makes no consistency check.
  if (isWitness) return undefined;
  return position.index < prev.index || (position.index === prev.index && position.term < prev.term)
    ? false
    : undefined;
}
