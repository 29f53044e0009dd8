import type { Message } from "../../message.js";
import type { NodeOptions } from "../../options.js";
import type { NodeSummary } from "../played.js";
import { ScriptWorld } from "../script.js";
import { DEFAULTS, type Settings } from "./settings.js";
import type { Flight } from "./message.js";

/**
 * The disk of a node with asynchronous storage. It makes one write after the other, and reports each. The actions of
 * other nodes wait for the disk.
 */
export interface DiskWork {
  /** When the current write is finished; `undefined` while there is no write. `Infinity` while the disk is frozen. */
  readonly doneAt: number | undefined;
  /** Whether a finished write is not reported yet. */
  readonly hasNews: boolean;
}

/** The election or heartbeat timer of a node. */
export interface Timer {
  readonly setAt: number;
  readonly firesAt: number;
}

/** The votes or pre-votes that a node has received for a term. */
interface Tally {
  readonly term: bigint;
  readonly isPreVote: boolean;
  readonly voters: readonly number[];
}

/** A call with entries, or a heartbeat. */
export type Call = Extract<Message, { type: "appendEntriesCall" }>;

/** A violated property. */
export interface Broken {
  readonly property: string;
  readonly detail: string;
  /** Number of lines that were played before. */
  readonly line: number;
  /** Whether the property is one of Raft's guarantees, which ends the run. Otherwise it is a rule for integrations. */
  readonly isFatal: boolean;
}

/**
 * The present state of a simulated cluster in depth, as the simulator keeps it. It follows from the lines that were
 * played, and from nothing else. All times are in simulated microseconds.
 */
export interface ClusterState {
  /** The servers: their nodes, logs and disks. */
  readonly world: ScriptWorld;
  now: number;
  /** Number of lines that were played. */
  lines: number;
  settings: Settings;
  /** A summary of each node by its ID; `undefined` while it is down. */
  outline: ReadonlyMap<number, NodeSummary | undefined>;
  /** The nodes that are witnesses. */
  witnesses: ReadonlySet<number>;
  /** The messages in flight by their numbers. */
  flights: ReadonlyMap<number, Flight>;
  /** The highest number of a message so far. */
  newest: number;
  /** @internal The newest messages that were sent over cut links. They are numbered from -1 downwards. */
  blocked: readonly Flight[];
  /** @internal The newest calls that have reached each node, in the order of their arrival. */
  readonly receivedCalls: Map<bigint, readonly Call[]>;
  /** @internal The votes of candidates and leaders. */
  readonly tallies: Map<number, Tally>;
  readonly timers: Map<number, Timer>;
  /** How many timers were set. */
  timerCount: number;
  /** When the next action of a node is done. */
  readonly work: Map<number, number>;
  /** The disks of nodes with asynchronous storage. */
  readonly disks: Map<number, DiskWork>;
  /** The nodes whose disks are frozen. */
  stuck: ReadonlySet<number>;
  /** The texts of commands by their positions, such as `1/4`. */
  commands: ReadonlyMap<string, string>;
  /** The options that were given to nodes. Nodes keep them in a restart. */
  options: ReadonlyMap<number, NodeOptions>;
  /** @internal The options that were last given to all nodes. */
  commonOptions: NodeOptions;
  broken: readonly Broken[];
}

/** A cluster without nodes. */
export function startState(): ClusterState {
  return {
    world: new ScriptWorld(),
    now: 0,
    lines: 0,
    settings: DEFAULTS,
    outline: new Map(),
    witnesses: new Set(),
    flights: new Map(),
    newest: 0,
    blocked: [],
    receivedCalls: new Map(),
    tallies: new Map(),
    timers: new Map(),
    timerCount: 0,
    work: new Map(),
    disks: new Map(),
    stuck: new Set(),
    commands: new Map(),
    options: new Map(),
    commonOptions: {},
    broken: [],
  };
}

/** An independent copy. */
export function cloneState(state: ClusterState): ClusterState {
  return {
    ...state,
    world: state.world.clone(),
    receivedCalls: new Map(state.receivedCalls),
    tallies: new Map(state.tallies),
    timers: new Map(state.timers),
    work: new Map(state.work),
    disks: new Map(state.disks),
  };
}

/** Whether nothing more can happen: a guarantee is violated. */
export function isEnded({ broken }: ClusterState): boolean {
  return broken.some(({ isFatal }) => isFatal);
}
