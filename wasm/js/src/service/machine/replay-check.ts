import type { Application, Context, SavedState } from "./application.js";
import { checksumOf } from "./checksum.js";
import { decodeCommand } from "./commands.js";
import type { LiveState } from "./live-state.js";

/** Longer runs of commands are not replayed. */
const MAX_COMMANDS = 16;
/** Writes have paused if no entry was applied for this long. */
const STEP_MS = 250;

export const DETERMINISM = "`apply` must use no clock, no random numbers and no outside variables";
const REPLAY_DIFFERS = `a replay gives another state, and so can a restart: ${DETERMINISM}, and \`load\` must restore the whole state`;

/** A state, and all commands since then. */
interface Recording {
  /** The replay runs on a copy even of a frozen state, whose inner parts an application may have left mutable. */
  readonly save: () => SavedState;
  readonly commands: { readonly bytes: Uint8Array; readonly context: Context }[];
}

/**
 * Applies the latest commands a second time, to find a clock or random numbers in `apply` without a second node. Only
 * small states are checked, such as those during development.
 */
export class ReplayCheck<State, Command> {
  readonly #application: Application<State, Command>;
  #recording: Recording | undefined;
  /** The applied index at the last step. */
  #applied = 0;
  #nextStepMs = 0;
  #problems: readonly string[] = [];

  constructor(application: Application<State, Command>) {
    this.#application = application;
  }

  /** Records a committed command before it is applied. */
  record(live: LiveState<State, Command>, bytes: Uint8Array, context: Context): void {
    if (this.#recording?.commands.length === MAX_COMMANDS) this.reset();
    this.#recording ??= this.#begin(live);
    this.#recording?.commands.push({ bytes, context });
  }

  #begin({ value, lastSaved, isSmall }: LiveState<State, Command>): Recording | undefined {
    if (!isSmall) return undefined;
    if (!this.#application.isMutable) return { save: () => this.#application.save(value), commands: [] };
    return lastSaved === undefined ? undefined : { save: () => lastSaved, commands: [] };
  }

  reset(): void {
    this.#recording = undefined;
  }

  /** Called after each run of the event loop. Returns the problems for the status. */
  step(live: LiveState<State, Command>, applied: number, nowMs: number): readonly string[] {
    if (nowMs < this.#nextStepMs || this.#problems.length > 0) return this.#problems;
    const hasPaused = applied === this.#applied;
    [this.#applied, this.#nextStepMs] = [applied, nowMs + STEP_MS];
    if (hasPaused && this.#differs(live)) {
      console.warn(`raftbare: ${REPLAY_DIFFERS}`);
      this.#problems = [REPLAY_DIFFERS];
    }
    return this.#problems;
  }

  /** Replays the recorded commands, and forgets them. Returns whether they give another state. */
  #differs(live: LiveState<State, Command>): boolean {
    const [application, recording] = [this.#application, this.#recording];
    this.reset();
    const restored = recording && application.tryCopy(recording.save);
    if (recording === undefined || restored === undefined) return false;
    // Only for the warning, because a state can have parts that need no saving, such as a cache.
    if (application.isMutable && live.isSmall) live.exactCopy();
    let state: State = restored;
    for (const { bytes, context } of recording.commands) {
      try {
        state = application.apply(state, decodeCommand<Command>(bytes).command, context);
      } catch {
        // The command was rejected. If it was not, the states differ.
      }
    }
    const expected = checksumOf(application, () => live.save());
    const replayed = checksumOf(application, () => application.save(state));
    return expected !== undefined && replayed !== undefined && expected !== replayed;
  }
}
