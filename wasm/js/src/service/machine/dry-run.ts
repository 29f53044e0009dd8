import type { Application, Context, SavedState } from "./application.js";
import { inThePast } from "./clock.js";
import { type Encoded, decodeCommand } from "./commands.js";
import { findDifference } from "./difference.js";
import { isRejection } from "../base/error.js";
import { CHANGE_BEFORE_REJECTION, applyAdvice, invalidCommand, rejectsCommand } from "./failures.js";
import { InvalidValue } from "../base/json.js";
import { type Extent, MAX_DEPTH, MAX_LENGTH, checkGrowth } from "../base/limits.js";
import { type LiveState, isEquivalent, isTimeless } from "./live-state.js";

/** The position of the last applied command. */
export type Applied = Omit<Context, "version">;

/** A writer's commands that are not applied yet, the oldest first. There can be thousands, so most dry runs only count them. */
export interface Unapplied {
  readonly size: number;
  values(): Iterable<Encoded>;
}

/** A state that is ahead of the live state by commands that are not committed yet. */
interface Scratch<State> {
  state: State;
  /** These commands as JSON. */
  readonly ahead: string[];
}

/** Below half of each limit, a mutable state is measured only once for this many commands. */
const MEASURE_EVERY = 32;

const NOT_DETERMINISTIC =
  "differs between two runs of `apply`, so nodes would disagree: put dates and random IDs into the command";
const MUTATED = "is mutated by `apply`, which has no effect: return a changed copy, such as `[...items, item]`";

/**
 * Tries a command before it is sent. Refuses it if it fails, would give the nodes different states, or makes a change
 * that would be lost. A command that the log can reject passes, because this node's state can be stale.
 *
 * It never runs on a mutable live state. A copy costs as much as a snapshot, so the copy is kept and follows the log.
 * It only predicts the log, so only a fresh copy can refuse a command.
 */
export class DryRun<State, Command> {
  readonly #application: Application<State, Command>;
  #scratch: Scratch<State> | undefined;
  /** Whether `apply` is run again for more checks: only on a small state, and not for each command of a burst. */
  #isThorough = false;
  /** How many commands can pass before a mutable state is measured again. That needs a `save`. */
  #untilMeasure = 0;
  /** Whether other nodes or a restart apply the commands again. */
  isReplayed = false;
  /** Whether another node leads. Its state can be newer, and its verdict comes soon. */
  isFollowing = false;

  constructor(application: Application<State, Command>) {
    this.#application = application;
  }

  /** Throws if a command must not be sent. */
  check(live: LiveState<State, Command>, applied: Applied, { bytes }: Encoded, earlier: Unapplied): void {
    const kept = this.#scratch;
    this.#scratch = undefined;
    this.#isThorough = live.isSmall && earlier.size === 0;
    const isUsable = kept !== undefined && kept.ahead.length === earlier.size;
    if (isUsable && this.#tryAdvance(kept, bytes, applied)) {
      this.#scratch = kept;
      return;
    }
    const state = live.copy();
    if (state === undefined) return;
    this.#untilMeasure = 0;
    const scratch = { state, ahead: [] };
    for (const command of earlier.values()) this.#tryAdvance(scratch, command.bytes, applied);
    this.#advance(scratch, bytes, applied);
    this.#scratch = scratch;
  }

  /** Keeps the copy in step with a committed command, or drops the copy. */
  onCommitted(bytes: Uint8Array, context: Context): void {
    const scratch = this.#scratch;
    if (scratch === undefined) return;
    const { command } = decodeCommand<Command>(bytes);
    const expected = scratch.ahead.shift();
    if (expected === undefined) {
      try {
        scratch.state = this.#application.apply(scratch.state, command, context);
      } catch (error) {
        if (!isRejection(error)) this.reset();
      }
    } else if (expected !== JSON.stringify(command) || !(this.#application.isMutable || scratch.ahead.length > 0)) {
      this.reset();
    }
  }

  /** Drops the copy. */
  reset(): void {
    this.#scratch = undefined;
  }

  #tryAdvance(scratch: Scratch<State>, bytes: Uint8Array, applied: Applied): boolean {
    try {
      this.#advance(scratch, bytes, applied);
      return true;
    } catch {
      return false;
    }
  }

  #advance(scratch: Scratch<State>, bytes: Uint8Array, { index, timeMs }: Applied): void {
    scratch.ahead.push(JSON.stringify(decodeCommand(bytes).command));
    scratch.state = this.#run(scratch.state, bytes, { index: index + scratch.ahead.length, timeMs });
  }

  #run(state: State, bytes: Uint8Array, applied: Applied): State {
    const application = this.#application;
    const { version, command } = decodeCommand<Command>(bytes);
    const run = (on: State, given = decodeCommand<Command>(bytes).command): State =>
      application.apply(on, given, { ...applied, version });
    const before = this.#isThorough && application.isMutable ? this.#trySave(state) : undefined;
    const extent = application.isMutable ? this.#pollExtent(state) : undefined;
    let next: State;
    try {
      next = run(state, command);
    } catch (error) {
      const isSent = application.sendsErrors || (this.isFollowing && !application.isMutable);
      if (!rejectsCommand(error, isSent)) throw invalidCommand(error, applyAdvice(error));
      if (before === undefined || !this.#differs(state, before)) return state;
      // The log would keep the change.
      application.warn(CHANGE_BEFORE_REJECTION, error);
      throw error;
    }
    if (application.isMutable) {
      if (extent !== undefined) checkGrowth(attempt(() => application.extentOf(next)) ?? extent, () => extent);
      if (before !== undefined && this.isReplayed) this.#checkMutable(before, next, run);
      return next;
    }
    const loss = application.findLoss(next, state);
    // A state that has such a value already must not block all writes.
    if (loss !== undefined && application.findLoss(state) === undefined) throw invalidCommand(loss);
    checkGrowth(application.extentOf(next), () => application.extentOf(state));
    if (loss === undefined && this.#isThorough) this.#checkFrozen(state, next, run);
    return next;
  }

  #checkFrozen(state: State, next: State, run: (on: State) => State): void {
    const refuse = (path: string | undefined, why: string): void => {
      if (path !== undefined) throw invalidCommand(new InvalidValue(`state${path} ${why}`));
    };
    if (next === state) {
      // Outside strict mode, a change to a frozen object is ignored. On a copy, it shows.
      const [original, copy] = [0, 1].map(() => JSON.parse(JSON.stringify(state)) as State);
      attempt(() => run(copy!));
      refuse(findDifference(original, copy), MUTATED);
    }
    if (!this.isReplayed) return;
    const rerun = (shiftMs?: number): State | undefined => attempt(() => inThePast(() => run(state), shiftMs));
    const again = rerun();
    // The third run shows that the cause is not the replaced `Date` itself.
    if (findDifference(next, again) !== undefined) refuse(findDifference(rerun(0), again), NOT_DETERMINISTIC);
  }

  #checkMutable(before: SavedState, next: State, run: (on: State) => State): void {
    const application = this.#application;
    const after = application.save(next); // A state that cannot be saved would stop every node at its snapshot.
    const rerun = (shiftMs?: number): State | undefined => {
      const copy = application.tryCopy(() => before);
      return copy === undefined ? undefined : attempt(() => inThePast(() => run(copy), shiftMs));
    };
    const again = rerun();
    if (again !== undefined && !this.#differs(again, after)) return;
    const third = rerun(0);
    if (third !== undefined && (again === undefined || this.#differs(again, application.save(third))))
      throw invalidCommand(new InvalidValue(`the state ${NOT_DETERMINISTIC}`));
  }

  /** Returns whether a state has another saved form, and that is not only because `save` adds the time. */
  #differs(state: State, other: SavedState): boolean {
    const saved = this.#trySave(state);
    return saved === undefined || (!isEquivalent(saved, other) && isTimeless(this.#application, state, saved));
  }

  /** Returns the extent of a mutable state, if the next command must be checked against the limits. */
  #pollExtent(state: State): Extent | undefined {
    this.#untilMeasure -= 1;
    if (this.#untilMeasure > 0 && !this.#isThorough) return undefined;
    const extent = attempt(() => this.#application.extentOf(state));
    const isNearLimit = extent !== undefined && (2 * extent.depth > MAX_DEPTH || 2 * extent.length > MAX_LENGTH);
    this.#untilMeasure = isNearLimit ? 0 : MEASURE_EVERY;
    return isNearLimit || this.#isThorough ? extent : undefined;
  }

  #trySave(state: State): SavedState | undefined {
    return attempt(() => this.#application.save(state));
  }
}

function attempt<Result>(run: () => Result): Result | undefined {
  try {
    return run();
  } catch {
    return undefined;
  }
}
