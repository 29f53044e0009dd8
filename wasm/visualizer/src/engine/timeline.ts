import type { Broken, ServerState } from "raftbare/simulator";
import type { Mark } from "./goal.js";
import type { Moment } from "./moment.js";
import type { Trace } from "./trace.js";

/** The part of a moment that the page shows. */
export type VisibleMoment = Omit<Moment, "world"> & { readonly unknown?: Unknown };

/** What a recording does not tell about a moment. The servers have placeholders there, which must not be shown. */
export interface Unknown {
  /** The nodes without a known role and term. */
  readonly roles: ReadonlySet<number>;
  /** The nodes without a known log, commit index and membership. */
  readonly logs: ReadonlySet<number>;
  /** The nodes without a known vote. */
  readonly votes: ReadonlySet<number>;
  /** Whether the recording has no messages, so that votes and acknowledgements cannot be counted. */
  readonly messages: boolean;
}

/** A simulated run or a recording, which the page shows moment by moment. */
export interface Timeline {
  /** The shown moment. */
  readonly moment: VisibleMoment;
  readonly servers: readonly ServerState[];
  /** The known steps of the nodes. */
  readonly trace: Trace;
  /** The earliest moment that can be shown. */
  readonly first: Mark;
  /** How many lines are known, and when the last of them is. */
  readonly length: number;
  readonly end: number;
  readonly isAtEnd: boolean;
  /** Whether nothing more can happen. */
  readonly isOver: boolean;
  readonly broken: readonly Broken[];
  /** When the next line is played; `undefined` if nothing more happens. */
  readonly nextAt: number | undefined;
  /** Returns whether messages over a link are lost. */
  isCut(from: number, to: number): boolean;
  /**
   * Returns whether a line is an input of a node or an intervention, as opposed to the work that follows from either.
   */
  isEvent(line: number): boolean;
  /** Plays the next line. Returns whether there is one. */
  step(): boolean;
  /** Lets time pass. */
  runTo(wanted: number): void;
  /** Goes to the moment after `lines` lines, at the time of the last of them, or later. */
  seek(lines: number, time?: number): void;
  /** Goes to a time. */
  seekTime(wanted: number): void;
}
