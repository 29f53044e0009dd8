import type { Message } from "../../message.js";
import { voteKind } from "../../notation.js";
import { parsePayload } from "../notation.js";
import type { Played } from "../played.js";
import type { Flying, Payload } from "../state.js";

/** The kinds of vote requests by their names in the notation. */
const VOTES = {
  RequestVote: "requestVote",
  PreVote: "preVote",
  TransferVote: "transferVote",
  CampaignNow: "campaignNow",
} as const;

/**
 * The kind of a message: its type, with separate names for the kinds of vote requests. `preVoteCall` only asks whether
 * a node could be elected. `campaignNowCall` lets the target of a leadership transfer stand for election, and
 * `transferVoteCall` is its request for votes.
 */
export type MessageKind =
  | `${(typeof VOTES)[keyof typeof VOTES]}${"Call" | "Reply"}`
  | "appendEntriesCall"
  | "appendEntriesReply"
  | "installSnapshot";

/**
 * The kind of a message.
 *
 * ```ts
 * messageKind(parseMessage("2 t1 #9 PreVoteReply granted")); // "preVoteReply"
 * ```
 */
export function messageKind(message: Message): Exclude<MessageKind, "installSnapshot"> {
  switch (message.type) {
    case "requestVoteCall":
      return `${VOTES[voteKind(message.seqno)]}Call`;
    case "requestVoteReply":
      return `${VOTES[voteKind(message.seqno)]}Reply`;
    default:
      return message.type;
  }
}

/** A message or a snapshot between two nodes. All times are in simulated microseconds. */
export interface Flight {
  /** The message's number, in the order of sending. */
  readonly number: number;
  readonly from: number;
  readonly to: number;
  /** The message in the notation, after its receiver: `2 < 1 t1 #1 RequestVoteCall last 0/1`. */
  readonly text: string;
  readonly payload: Payload;
  readonly sentAt: number;
  readonly arrivesAt: number;
  /** Whether it gets lost on its way. */
  readonly isLost: boolean;
  readonly isHeld: boolean;
  /** Present on a held message: the time at which it stopped. */
  readonly heldAt?: number;
  /** @internal Present on a reply to entries, if the cluster knows whether its sender has accepted them. */
  readonly isAccepted?: boolean;
}

/**
 * A message in flight, as plain data. The fraction of its link that it has covered is
 * `heldProgress ?? (time - sentAt) / (arrivesAt - sentAt)`.
 */
export interface SimulatedMessage {
  readonly id: number;
  readonly type: MessageKind;
  readonly from: number;
  readonly to: number;
  readonly term: number;
  /** Number of log entries in it. An `appendEntriesCall` with none is a heartbeat. */
  readonly entries: number;
  /**
   * On a reply: whether it grants the vote, or accepts the entries or the heartbeat. A node that does not vote for a
   * candidate of its own term sends no reply.
   *
   * A reply to entries has no such flag on the wire, so the cluster compares it with its call. The field is absent if
   * the cluster does not know the answer: for example, if one reply may answer several calls, or in the `lost` event of
   * a cut link. So test for `=== false` to find a rejection.
   */
  readonly isAccepted?: boolean;
  /** The message in the notation: `1 t1 #1 RequestVoteCall last 0/1`. */
  readonly text: string;
  readonly sentAt: number;
  readonly arrivesAt: number;
  /** Whether it gets lost on its way. It then disappears after 60 % of its link. */
  readonly isLost: boolean;
  /** Whether it waits until you release it. */
  readonly isHeld: boolean;
  /** Present on a held message: the fraction of its link at which it waits, from 0 to 1. */
  readonly heldProgress?: number;
}

/** A message as data. */
export function messageOf(flight: Flight): SimulatedMessage {
  const { number: id, from, to, text, payload, sentAt, arrivesAt, isLost, isHeld, heldAt } = flight;
  const message = payload.type === "message" ? payload.message : undefined;
  const isAccepted = message?.type === "requestVoteReply" ? message.voteGranted : flight.isAccepted;
  return {
    id,
    type: message === undefined ? "installSnapshot" : messageKind(message),
    from,
    to,
    term: Number(message?.term ?? (payload.type === "snapshot" ? payload.position.term : 0n)),
    entries: message?.type === "appendEntriesCall" ? message.entries.length : 0,
    ...(isAccepted !== undefined && { isAccepted }),
    text: text.slice(text.indexOf("<") + 2),
    sentAt,
    arrivesAt,
    isLost,
    isHeld,
    ...(heldAt !== undefined && { heldProgress: Math.min(1, progressAt(flight, heldAt)) }),
  };
}

/** The fraction of its link that a message has covered at a time, unless it is held. */
export function progressAt({ sentAt, arrivesAt }: Flight, time: number): number {
  return (time - sentAt) / Math.max(1, arrivesAt - sentAt);
}

/** The messages that a line has sent over cut links. The simulator gives them no numbers. */
export function sentOverCuts(line: string, { recorded }: Played): Omit<Flying, "number">[] {
  if (line.startsWith("lose")) return [];
  return recorded.flatMap(({ did, node, to, text }) =>
    did === "drop" && to !== undefined ? { from: node, to, text: `${to} < ${text}`, payload: parsePayload(text) } : [],
  );
}

/** The fraction of the link after which a lost message disappears. */
const LOST_AT = 0.6;

/** The time at which a message arrives or disappears. */
export function endOf({ sentAt, arrivesAt, isLost }: Flight): number {
  return isLost ? sentAt + Math.round((arrivesAt - sentAt) * LOST_AT) : arrivesAt;
}

/**
 * Returns a message's address in scripts: its link, and its position among that link's messages in flight, or held
 * messages.
 */
export function address(flights: Iterable<Flight>, flight: Flight): string {
  let place = 0;
  for (const other of flights) {
    if (other.from !== flight.from || other.to !== flight.to || other.isHeld !== flight.isHeld) continue;
    place += 1;
    if (other.number === flight.number) break;
  }
  const which = place <= 1 ? "next" : `nth ${place}`;
  return `${flight.from}->${flight.to} ${which}`;
}
