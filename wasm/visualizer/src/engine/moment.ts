import { Cluster, type ClusterState, type CommitStatus, type WitnessRecord } from "raftbare/simulator";
import type { Span } from "./commands.js";

/** Something that a client or an operator has asked for. */
export interface Request {
  readonly number: number;
  readonly kind: "command" | "config";
  readonly node: number;
  readonly at: number;
  /** The position in the log; `undefined` if the node has rejected the request. */
  readonly position: { readonly term: bigint; readonly index: bigint } | undefined;
  readonly status: CommitStatus | "refused";
  /** When the request got this status. */
  readonly since: number;
}

/** A client's read of the value (§8). */
export interface Read {
  /** Reads and requests are numbered together, in the order of their arrival. */
  readonly number: number;
  readonly node: number;
  /** The result of `read_index`, in the notation; `undefined` if the node answers without it. */
  readonly token: string | undefined;
  /** The node itself, and the nodes that have replied to a heartbeat that it sent after the read arrived. */
  readonly confirmedBy: readonly number[];

  /** A read is stale if it misses a command that was committed before the read arrived. */
  readonly status: "waiting" | "done" | "stale" | "failed";
  /** The index of the newest committed command when the read arrived. */
  readonly requiredIndex: number;
  /** The last command that the node had applied when it answered. */
  readonly value: string | undefined;
  /** When the read got this status. */
  readonly since: number;
}

/** A committed command whose text is known. */
export interface CommittedCommand {
  readonly term: number;
  readonly index: number;
  readonly command: string;
}

/** A text about an event. */
export interface Note {
  /** The note's index among all notes of the run. */
  readonly number: number;
  readonly at: number;
  /** How many lines had been played when the event happened. */
  readonly line: number;
  readonly kind: "vote" | "leader" | "log" | "client" | "network" | "crash" | "config" | "disk" | "event" | "broken";
  readonly nodes: readonly number[];
  readonly text: string;
}

/** An action that was executed, or left out. */
export interface ExecutedAction {
  readonly number: number;
  readonly at: number;
  readonly line: number;
  readonly text: string;
  /** The entries that it stores or sends. */
  readonly span: Span | undefined;
  readonly isSkipped: boolean;
}

/** An event that a node has reported, in the notation. */
export interface NodeEvent {
  readonly at: number;
  readonly line: number;
  readonly text: string;
}

/** The nodes that have granted a vote or a pre-vote to a candidate, as far as the candidate knows. */
export interface ReceivedVotes {
  readonly term: bigint;
  /** Whether the grants are pre-votes. */
  readonly isPreVote?: boolean;
  readonly from: readonly number[];
}

/** The explanations and records of a run. They follow the steps of the cluster. */
export interface Annotations {
  /** How many notes, actions and requests there were. */
  counts: { notes: number; executed: number; requests: number };
  receivedVotes: Map<number, ReceivedVotes>;
  /** The index at which the newest call to each follower began, by `leader>follower`. */
  next: Map<string, number>;
  requests: readonly Request[];
  reads: readonly Read[];
  /** The committed commands, in log order. */
  committed: readonly CommittedCommand[];
  notes: readonly Note[];
  executed: Map<number, readonly ExecutedAction[]>;
  /** Events that nodes with the option `events` have reported, the newest last. */
  nodeEvents: Map<number, readonly NodeEvent[]>;
  /** The record of each witness that has stored one. */
  records: ReadonlyMap<number, WitnessRecord>;
  flaw: string | undefined;
}

/** A cluster at one moment, with its annotations. */
export interface Moment extends Readonly<Omit<ClusterState, "lines">>, Annotations {
  /** Number of lines that were played. */
  lines: number;
}

/** Joins a state and its annotations. Runs after every line, and `Object.assign` is six times faster than spreading both. */
export function momentOf(state: Readonly<ClusterState>, annotations: Annotations): Moment {
  return Object.assign({}, state, annotations);
}

export const NO_ANNOTATIONS: Annotations = {
  counts: { notes: 0, executed: 0, requests: 0 },
  receivedVotes: new Map(),
  next: new Map(),
  requests: [],
  reads: [],
  committed: [],
  notes: [],
  executed: new Map(),
  nodeEvents: new Map(),
  records: new Map(),
  flaw: undefined,
};

/** The moment before anything has happened, without a node. */
export function startMoment(): Moment {
  return momentOf(new Cluster({ nodes: 0 }).state, NO_ANNOTATIONS);
}
