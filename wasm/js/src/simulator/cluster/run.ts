import { parseDirective } from "./directive.js";
import { History } from "./history.js";
import { playLine } from "./line.js";
import { nextDue } from "./schedule.js";
import { type Broken, type ClusterState, cloneState, isEnded, startState } from "./state.js";
import type { Step } from "./step.js";

/** The initial number of lines between two checkpoints. With too many checkpoints, every other one is dropped. */
const SPACING = 400;
const MAX_CHECKPOINTS = 48;

/** Maximum number of lines at the same time. Timeouts of 0 would otherwise stop the clock. */
const MAX_LINES_PER_INSTANT = 10_000;

/** Number of steps whose events are kept. */
const MAX_RECENT_STEPS = 100;

/**
 * A value that is derived from the steps of a {@link Cluster}. When the cluster moves to another time, the value moves
 * with it.
 *
 * ```ts
 * const elections: Observer<number> = {
 *   initial: 0,
 *   next(count, { events }) {
 *     return count + events.filter((event) => event.type === "changedRole" && event.role === "leader").length;
 *   },
 * };
 * new Cluster({ nodes: 3 }, elections).runUntil(1_000_000).observed; // 1
 * ```
 */
export interface Observer<T> {
  /** The value before the first step. */
  readonly initial: T;
  /**
   * Returns the value after a step. It must leave the old value as it is, and depend on nothing but its arguments,
   * because steps are played again.
   */
  next(value: T, step: Step, state: Readonly<ClusterState>): T;
  /** Called once for each step, when it is played for the first time: to keep a complete record of your own. */
  record?(step: Step): void;
}

interface Checkpoint<T> {
  readonly state: ClusterState;
  readonly observed: T;
  readonly recent: readonly Step[];
}

function copy<T>(checkpoint: Checkpoint<T>): Checkpoint<T> {
  return { ...checkpoint, state: cloneState(checkpoint.state) };
}

/**
 * A run with its history: the lines so far, a position among them, and the state at that position. After the last line,
 * the run continues automatically. To seek, it replays lines from a checkpoint.
 */
export class Run<T> {
  readonly history: History;
  readonly #observer: Observer<T>;
  #current: Checkpoint<T>;
  #checkpoints: Checkpoint<T>[];
  #spacing = SPACING;
  #broken: readonly Broken[] = [];

  constructor(observer: Observer<T>, history = new History(), checkpoint?: Checkpoint<T>) {
    this.history = history;
    this.#observer = observer;
    this.#current = checkpoint ?? { state: startState(), observed: observer.initial, recent: [] };
    this.#checkpoints = [copy(this.#current)];
    this.#broken = this.state.broken;
  }

  get state(): ClusterState {
    return this.#current.state;
  }

  get observed(): T {
    return this.#current.observed;
  }

  /** The newest steps. */
  get recent(): readonly Step[] {
    return this.#current.recent;
  }

  get isAtEnd(): boolean {
    return this.state.lines === this.history.length;
  }

  /** All violations in this run, as far as it was ever played. */
  get broken(): readonly Broken[] {
    return this.#broken;
  }

  /** When the next line is played; `undefined` if nothing more happens. */
  get nextAt(): number | undefined {
    return this.isAtEnd ? nextDue(this.state)?.at : this.history.at(this.state.lines);
  }

  /** Plays a new line. A future that was known is forgotten. Returns `undefined` if the run has ended. */
  act(line: string, at = this.state.now): Step | undefined {
    if (isEnded(this.state)) return undefined;
    // A script can be passed line by line. As in `fromScript`, its times do not become lines of the history.
    if (parseDirective(line)?.name === "at" && at <= this.state.now) return playLine({ ...this.state }, line, at);
    const step = this.#play(line, at);
    if (step.place < this.history.length) this.#truncate(step.place);
    this.history.push(line, step.at);
    this.#observer.record?.(step);
    this.#checkpointIfDue();
    return step;
  }

  /** Plays the next line, known or automatic. */
  step(): Step | undefined {
    if (!this.isAtEnd) {
      const { lines } = this.state;
      this.state.now = this.history.at(lines); // `seekLine` can have moved the clock beyond this line
      const step = this.#play(this.history.line(lines), this.state.now);
      this.#checkpointIfDue();
      return step;
    }
    const due = nextDue(this.state);
    return due && this.act(due.line, due.at);
  }

  /** Runs up to a time, in whole microseconds. */
  runUntil(time: number): void {
    let atOnce = 0;
    for (let at = this.nextAt; at !== undefined && at <= time && atOnce < MAX_LINES_PER_INSTANT; at = this.nextAt) {
      atOnce = at > this.state.now ? 0 : atOnce + 1;
      this.step();
    }
    if (!(this.isAtEnd && isEnded(this.state))) this.state.now = Math.max(this.state.now, time);
  }

  /** Goes to the state after `lines` lines, at the time of the last of them, or later. */
  seekLine(lines: number, time = 0): void {
    const wanted = Math.max(0, Math.min(lines, this.history.length));
    const from = this.#checkpoints.findLast(({ state }) => state.lines <= wanted)!;
    if (wanted < this.state.lines || from.state.lines > this.state.lines) {
      this.state.world.free();
      this.#current = copy(from);
    }
    // The clock can be ahead of the last line, also in the checkpoint with which a fork began.
    this.state.now = this.state.lines === 0 ? 0 : this.history.at(this.state.lines - 1);
    while (this.state.lines < wanted) this.step();
    this.state.now = Math.max(this.state.now, time);
  }

  /** Goes to a time, past or future. */
  seek(time: number): void {
    const count = this.history.countUntil(time);
    if (count < this.history.length) return this.seekLine(count, time);
    if (!this.isAtEnd || time < this.state.now) this.seekLine(count, Math.min(time, this.history.end));
    this.runUntil(time);
  }

  /** An independent run with the same past up to here. */
  fork(observer = this.#observer): Run<T> {
    const { lines } = this.state;
    const fork = new Run(observer, this.history.fork(lines), copy(this.#current));
    const past = this.#checkpoints.filter(({ state }) => state.lines < lines);
    fork.#checkpoints = [...past.map(copy), ...fork.#checkpoints];
    fork.#spacing = this.#spacing;
    return fork;
  }

  /** Frees the memory. */
  free(): void {
    this.state.world.free();
    this.#drop(() => true);
  }

  #play(line: string, at: number): Step {
    const { state, observed, recent } = this.#current;
    const step = playLine(state, line, at);
    this.#current = {
      state,
      observed: this.#observer.next(observed, step, state),
      recent: [...recent.slice(1 - MAX_RECENT_STEPS), step],
    };
    return step;
  }

  #truncate(from: number): void {
    this.history.truncate(from);
    this.#broken = this.#broken.filter(({ line }) => line < from);
    this.#drop(({ state }) => state.lines > from);
  }

  #drop(mustDrop: (checkpoint: Checkpoint<T>) => boolean): void {
    this.#checkpoints.filter(mustDrop).forEach(({ state }) => state.world.free());
    this.#checkpoints = this.#checkpoints.filter((checkpoint) => !mustDrop(checkpoint));
  }

  #checkpointIfDue(): void {
    const { lines, broken } = this.state;
    if (broken.length > this.#broken.length) this.#broken = broken;
    if (lines < this.#checkpoints.at(-1)!.state.lines + this.#spacing) return;
    this.#checkpoints.push(copy(this.#current));
    if (this.#checkpoints.length <= MAX_CHECKPOINTS) return;
    this.#spacing *= 2;
    const dropped = new Set(this.#checkpoints.filter((_, at) => at % 2));
    this.#drop((checkpoint) => dropped.has(checkpoint));
  }
}
