import type { Action } from "../action.js";
import type { LogPosition } from "../position.js";
import type { Role } from "../status.js";
import type { ScriptEvent } from "./script-event.js";
import type { Flying, Violation } from "./state.js";

/** An unmet expectation, or a violated guarantee. */
export interface Failure {
  /** The number of the line, from 1. */
  readonly line: number;
  /** The violated property. */
  readonly violation: Violation;
}

/** A cheap summary of all servers and messages in flight, suitable for polling after every line. */
export interface Outline {
  readonly servers: readonly ServerOutline[];
  /** The numbers of the messages in flight, oldest first. */
  readonly inFlight: readonly bigint[];
  /** The numbers of the held messages, oldest first. */
  readonly held: readonly bigint[];
  /** Messages in flight with a higher number than the one that you passed. */
  readonly sent: readonly Flying[];
}

/** A summary of a server. */
export interface ServerOutline {
  readonly id: bigint;
  /** A summary of its node; `undefined` while it is down. */
  readonly node:
    | {
        readonly role: Role;
        /** Whether the node is a candidate in the pre-vote phase. */
        readonly isPreCandidate: boolean;
        readonly currentTerm: bigint;
        readonly votedFor: bigint | undefined;
        readonly leaderId: bigint | undefined;
        readonly commitIndex: bigint;
        /** The kind of the next pending action, if there is one. */
        readonly next: Action["type"] | undefined;
        /** Whether the node keeps working while its disk writes: `options ID asynchronous`. */
        readonly isAsynchronous: boolean;
        /** Number of pending writes. */
        readonly waitingWrites: number;
        /** Followers that this leader has excluded, because they have lost acknowledged entries. */
        readonly lostTails: readonly bigint[];
      }
    | undefined;
}

/** A summary of a running node in a {@link Cluster}. */
export interface NodeSummary extends NonNullable<ServerOutline["node"]> {
  /** The position of the last log entry. */
  readonly lastPosition: LogPosition;
  /** The last applied index. */
  readonly applied: bigint;
}

/** An {@link Outline} with everything that the module reports. */
export interface Summary extends Outline {
  readonly servers: readonly { readonly id: bigint; readonly node: NodeSummary | undefined }[];
}

/** An event of a node, as in a line of a recording. */
export interface Recorded {
  /** The node that did it. For a message that was lost in the network, the sender. */
  readonly node: bigint;
  readonly did: "start" | "crash" | "timeout" | "propose" | "send" | "receive" | "drop" | "note";
  /** The receiver of a message, if it is not `node`. */
  readonly to: bigint | undefined;
  /** The message in the notation, `snapshot 1/6 {1,2}`, or a description of another event. */
  readonly text: string;
}

/** The events of the lines that were played. */
export interface Played {
  /** The events in the notation, one per line. */
  readonly events: readonly string[];
  /** The same events as values. Later versions may add types. */
  readonly details: readonly ScriptEvent[];
  /** The steps of the nodes. */
  readonly recorded: readonly Recorded[];
  /** The first unmet expectation or violated property, if any. */
  readonly failure: Failure | undefined;
}
