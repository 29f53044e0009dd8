import type { Broken, ServerState } from "raftbare/simulator";
import type { Outgoing } from "./client.js";
import type { Moment } from "./moment.js";
import type { Trace } from "./trace.js";

/** The part of a moment that the page shows. */
export type VisibleMoment = Omit<Moment, "world">;

/** A simulated run or a recording, which the page shows moment by moment. */
export interface Timeline {
  /** The shown moment. */
  readonly moment: VisibleMoment;
  readonly servers: readonly ServerState[];
  /** The commands that are on their way from the client. */
  readonly outgoing: readonly Outgoing[];
  /** The known steps of the nodes. */
  readonly trace: Trace;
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
