import {
  type Flight,
  type LogPosition,
  type Payload,
  type Role,
  type ServerState,
  formatPosition,
  messageKind,
} from "raftbare/simulator";
import { type Commands, commandsText, spanOf } from "../engine/commands.js";
import { END } from "../engine/witness.js";

/** Simulated time: `1.234 s`. */
export function seconds(us: number): string {
  return `${(us / 1e6).toFixed(3)} s`;
}

/** The role of a node. A pre-candidate is a candidate that has not raised its term yet. */
export function roleName(
  node: { readonly role: Role; readonly isPreCandidate: boolean } | undefined,
  isWitness = false,
): string {
  if (isWitness) return node === undefined ? "witness, down" : "witness";
  if (node === undefined) return "down";
  return node.isPreCandidate ? "pre-candidate" : node.role;
}

/** The one position of a witness. */
export function positionText({ term, index }: LogPosition): string {
  return index === 0n ? "no position" : `the position of entry ${index} in term ${term}`;
}

/** Describes the stored position of a witness, or its grant if that is for the current term. */
export function witnessLabel({ alone, disk }: ServerState): string {
  const { term, index } = disk.log.lastPosition;
  const hasGrant = alone !== undefined && term === disk.currentTerm;
  return hasGrant ? `lets node ${alone} commit alone from entry ${index}` : `has ${positionText({ term, index })}`;
}

/** A message in the notation. In the reply of a witness, the word `end` replaces the highest index. */
export function flightText({ from, text }: Pick<Flight, "from" | "text">, witnesses: ReadonlySet<number>): string {
  return witnesses.has(from) ? text.replace(`/${END}`, "/end") : text;
}

export type FlightKind = "vote-call" | "vote-reply" | "heartbeat" | "append" | "reply" | "snapshot";

export function flightKind(payload: Payload): FlightKind {
  if (payload.type === "snapshot") return "snapshot";
  const { message } = payload;
  switch (message.type) {
    case "requestVoteCall":
      return "vote-call";
    case "requestVoteReply":
      return "vote-reply";
    case "appendEntriesCall":
      return message.entries.isEmpty ? "heartbeat" : "append";
    case "appendEntriesReply":
      return "reply";
  }
}

export function isResponse(payload: Payload): boolean {
  return flightKind(payload).endsWith("reply");
}

/** A message in a list: its commands, or its word on the stage. */
export function flightSummary(payload: Payload, commands: Commands): string {
  const isAppend = payload.type === "message" && payload.message.type === "appendEntriesCall";
  const named = isAppend ? commandsText(spanOf(payload.message.entries), commands) : undefined;
  return named ?? flightLabel(payload, commands, false) ?? (isResponse(payload) ? "response" : "heartbeat");
}

/** The short label of a message. Heartbeats and their responses are so frequent that they get none. */
export function flightLabel(payload: Payload, commands: Commands, isSimplified: boolean): string | undefined {
  if (payload.type === "snapshot") return "snapshot";
  const { message } = payload;
  switch (message.type) {
    case "requestVoteCall":
      return messageKind(message) === "campaignNowCall" ? "lead!" : "vote?";
    case "requestVoteReply":
      return message.voteGranted ? "yes" : "no";
    case "appendEntriesCall": {
      const { length, lastPosition } = message.entries;
      const command = commands.get(formatPosition(lastPosition));
      // A simplified stage shows only commands, so other entries look like heartbeats.
      if (isSimplified && command === undefined) return undefined;
      if (length > 1 && !isSimplified) return `${length} entries`;
      return length === 0 ? undefined : command !== undefined && command.length < 10 ? command : "1 entry";
    }
    case "appendEntriesReply":
      return undefined;
  }
}

/** Describes a message in the first person. A witness gets and acknowledges positions in the place of entries. */
export function payloadText(payload: Payload, involvesWitness = false, commands: Commands = new Map()): string {
  if (payload.type === "snapshot")
    return `Here is my snapshot, up to ${payload.position.term}/${payload.position.index}.`;
  const { message } = payload;
  switch (message.type) {
    case "requestVoteCall": {
      const { term, index } = message.lastPosition;
      if (messageKind(message) === "campaignNowCall")
        return "You have all of my log. Stand for election now: I transfer leadership to you.";
      if (messageKind(message) === "preVoteCall")
        return `Would you vote for me in term ${message.term}? My log ends at ${term}/${index}. Nothing changes by this.`;
      return `I stand in term ${message.term}; my log ends at ${term}/${index}. Will you vote for me?`;
    }
    case "requestVoteReply":
      if (messageKind(message) === "preVoteReply")
        return message.voteGranted
          ? `I would vote for you in term ${message.term}.`
          : `I would not: I am in term ${message.term}.`;
      return message.voteGranted
        ? `You have my vote of term ${message.term}.`
        : `Not my vote: I am in term ${message.term}.`;
    case "appendEntriesCall": {
      const { entries } = message;
      const { term, index } = entries.prevPosition;
      if (involvesWitness && entries.isEmpty) {
        if (message.commitIndex > index) {
          return `No other server keeps up in term ${message.term}. Let me commit alone from position ${term}/${index}.`;
        }
        const task = index === 0n ? "You need no position" : `Store position ${term}/${index}`;
        return `I lead in term ${message.term}. ${task}.`;
      }
      const counted = `${entries.length} ${entries.length === 1 ? "entry" : "entries"}`;
      const named = commandsText(spanOf(entries), commands) ?? counted;
      const what = entries.isEmpty ? "I lead" : `Take ${named} after ${term}/${index}`;
      return `${what} in term ${message.term}; all up to ${message.commitIndex} is committed.`;
    }
    case "appendEntriesReply":
      if (involvesWitness && message.lastPosition.index === END) {
        return message.lastPosition.term === message.term
          ? "You can commit alone: I acknowledge every entry that you had stored before your request."
          : `I follow you. In term ${message.lastPosition.term}, I let the leader commit alone.`;
      }
      if (involvesWitness) return `I follow you, and have stored ${positionText(message.lastPosition)}.`;
      return `My log agrees with yours up to ${message.lastPosition.term}/${message.lastPosition.index}.`;
  }
}

/** Describes an action in plain words, with the commands that it stores or sends. */
export function actionWords(name: string, commands: string | undefined): string {
  switch (name.split(" ")[0]) {
    case "SetElectionTimeout":
      return "restart the timer";
    case "SaveCurrentTerm":
      return "store the term";
    case "SaveVotedFor":
      return "store the vote";
    case "BroadcastMessage":
      return `send ${commands ?? "a message"} to all others`;
    case "AppendLogEntries":
      return `store ${commands ?? "entries"}`;
    case "SendMessage":
      return `send ${commands ?? "a message"} to ${name.split(" ")[1]}`;
    case "InstallSnapshot":
      return `send a snapshot to ${name.split(" ")[1]}`;
    default:
      return "";
  }
}
