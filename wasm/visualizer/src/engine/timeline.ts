import type { Broken, ServerState } from "raftbare/simulator";
import type { Outgoing } from "./client.js";
import type { Moment } from "./moment.js";
import type { Trace } from "./trace.js";

/** A moment as it is looked at. */
export type Shown = Omit<Moment, "world">;

/** Something that is watched moment by moment: a run that goes on, or a recording. */
export interface Timeline {
  /** The shown moment. */
  readonly moment: Shown;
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
  /** Whether what is sent over a link is lost. */
  isCut(from: number, to: number): boolean;
  /** Whether a line is an input of a node, or an act: what is not is the work that follows from one. */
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
