import type { Engine } from "../engine.js";
import type { Status } from "../status.js";
import { isVoter } from "../view.js";

/**
 * The commands after a restarted node's stored state, which the previous code may have confirmed.
 *
 * None of those that the node has applied has failed with an exception, because the node would have stored its state
 * then. So an exception now points to new code. The stored commit index lags, so later entries are in doubt too.
 */
export class LogTail {
  readonly #engine: Engine;
  readonly #status: () => Status;
  /** The index of the stored state, or `Infinity` if the node has none. */
  readonly #after: number;
  readonly #lastStored: number;
  /** Includes entries from a leader that has committed nothing: it may have stopped at one of them. */
  #lastReceived: number;
  /** `waiting` lasts from the end of the replay until the node applies a command, catches up with a leader, or leads. */
  #phase: "replaying" | "waiting" | "running" = "replaying";

  constructor(engine: Engine, status: () => Status, after: number, lastStored: number) {
    this.#engine = engine;
    this.#status = status;
    this.#after = after;
    this.#lastStored = this.#lastReceived = lastStored;
  }

  get isReplaying(): boolean {
    return this.#phase === "replaying";
  }

  /** Returns whether the store had the entry at this index when the node started. */
  wasStored(index: number): boolean {
    return index <= this.#lastStored;
  }

  /** Called before a command is applied. Returns whether an exception at it must stop the node. */
  onCommand(index: number): boolean {
    if (!this.isReplaying) this.#phase = "running";
    if (index <= this.#after) return false;
    if (this.isReplaying) return isVoter(this.#engine.view());
    // A follower leaves the command to its leader, with which it compares its state.
    return index <= this.#lastReceived && this.#status().role === "leader";
  }

  /** Called after each turn of the engine. The first turn has the whole replay. */
  onTurn(): void {
    if (this.#phase === "running") return;
    const [{ role, leader, term }, { last, commitIndex }] = [this.#status(), this.#engine.view()];
    const isCaughtUp = leader !== undefined && last.term === term && last.index === commitIndex;
    if (role !== "leader") this.#lastReceived = last.index;
    this.#phase = role === "leader" || isCaughtUp ? "running" : "waiting";
  }
}
