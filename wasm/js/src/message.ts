import { boolean, object, u64 } from "./check.js";
import { type LogEntries, checkEntries } from "./entries.js";
import { type LogPosition, checkPosition } from "./position.js";

/** The fields that all messages have. */
export interface MessageHeader {
  /** The sender. */
  readonly from: bigint;
  /** The sender's term. */
  readonly term: bigint;
  /** The sequence number of the call. A reply has the number of its call. */
  readonly seqno: bigint;
}

/** A candidate asks for a vote (§5.2). */
export interface RequestVoteCall extends MessageHeader {
  readonly type: "requestVoteCall";
  /** The end of the candidate's log. */
  readonly lastPosition: LogPosition;
}

/** The response to a {@link RequestVoteCall}. */
export interface RequestVoteReply extends MessageHeader {
  readonly type: "requestVoteReply";
  /** Whether the candidate has the vote. */
  readonly voteGranted: boolean;
}

/** The leader replicates log entries. A call without entries is a heartbeat (§5.3). */
export interface AppendEntriesCall extends MessageHeader {
  readonly type: "appendEntriesCall";
  /** The leader's commit index. */
  readonly commitIndex: bigint;
  /** The entries. Send the payloads of their commands along: see {@link encodeEnvelope}. */
  readonly entries: LogEntries;
}

/** The response to an {@link AppendEntriesCall}. */
export interface AppendEntriesReply extends MessageHeader {
  readonly type: "appendEntriesReply";
  /** The follower's log is known to equal the leader's up to here, if the leader's log contains this position. */
  readonly lastPosition: LogPosition;
}

/**
 * A message between nodes: a call or reply of one of Raft's two RPCs.
 *
 * Messages are plain objects. Send them as the bytes of {@link encodeMessage}, which are the same in every language.
 * For logs, use {@link formatMessage}, or `JSON.stringify` with {@link jsonReplacer}.
 *
 * ```ts
 * import { decodeMessage, encodeMessage, type Message } from "raftbare";
 *
 * const message: Message = { type: "requestVoteReply", from: 2n, term: 1n, seqno: 9n, voteGranted: true };
 * decodeMessage(encodeMessage(message)); // the same
 * ```
 */
export type Message = RequestVoteCall | RequestVoteReply | AppendEntriesCall | AppendEntriesReply;

/** Checks a message, and copies all of its parts. */
export function checkMessage(value: unknown): Message {
  const message = object(value, "message");
  const type = message.type;
  const from = u64(message.from, "message.from");
  const term = u64(message.term, "message.term");
  const seqno = u64(message.seqno, "message.seqno");
  switch (type) {
    case "requestVoteCall":
    case "appendEntriesReply":
      return { type, from, term, seqno, lastPosition: checkPosition(message.lastPosition, "message.lastPosition") };
    case "requestVoteReply":
      return { type, from, term, seqno, voteGranted: boolean(message.voteGranted, "message.voteGranted") };
    case "appendEntriesCall": {
      const commitIndex = u64(message.commitIndex, "message.commitIndex");
      return { type, from, term, seqno, commitIndex, entries: checkEntries(message.entries, "message.entries") };
    }
    default:
      throw new TypeError(
        'message.type must be "requestVoteCall", "requestVoteReply", "appendEntriesCall" or "appendEntriesReply"',
      );
  }
}
