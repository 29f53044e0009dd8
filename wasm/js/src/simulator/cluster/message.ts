import type { Message } from "../../message.js";
import { voteKind } from "../../notation.js";
import type { Payload } from "../state.js";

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
}

/**
 * A message in flight, as plain data. It has covered the fraction `(time - sentAt) / (arrivesAt - sentAt)` of its link.
 */
export interface SimulatedMessage {
  readonly id: number;
  readonly type: MessageKind;
  readonly from: number;
  readonly to: number;
  readonly term: number;
  /** Number of log entries in it. An `appendEntriesCall` with none is a heartbeat. */
  readonly entries: number;
  /** The message in the notation: `1 t1 #1 RequestVoteCall last 0/1`. */
  readonly text: string;
  readonly sentAt: number;
  readonly arrivesAt: number;
  /** Whether it gets lost on its way. */
  readonly isLost: boolean;
  /** Whether it waits until you release it. */
  readonly isHeld: boolean;
}

/** A message as data. */
export function messageOf(flight: Flight): SimulatedMessage {
  const { number: id, from, to, text, payload, sentAt, arrivesAt, isLost, isHeld } = flight;
  const message = payload.type === "message" ? payload.message : undefined;
  return {
    id,
    type: message === undefined ? "installSnapshot" : messageKind(message),
    from,
    to,
    term: Number(message?.term ?? (payload.type === "snapshot" ? payload.position.term : 0n)),
    entries: message?.type === "appendEntriesCall" ? message.entries.length : 0,
    text: text.slice(text.indexOf("<") + 2),
    sentAt,
    arrivesAt,
    isLost,
    isHeld,
  };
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
