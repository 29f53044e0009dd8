/** A tab that did nothing for this time may have been frozen. A timer of a node is never as long while it has a leader. */
const PAUSE_MS = 1_000;

/** Holds a node back after a pause, until it is known that no other tab has taken its store meanwhile. */
export class Fence {
  readonly #check: (() => Promise<void>) | undefined;
  readonly #passed: () => void;
  readonly #failed: (error: unknown) => void;
  /** One clock can stand still while the machine sleeps, and the other one can be set back. */
  #last = [performance.now(), Date.now()] as const;
  #isChecking = false;

  /** `check` rejects if the store is lost. One of the other two is called after each check. */
  constructor(check: (() => Promise<void>) | undefined, passed: () => void, failed: (error: unknown) => void) {
    this.#check = check;
    this.#passed = passed;
    this.#failed = failed;
  }

  /** Returns whether the node may run now. */
  isOpen(): boolean {
    if (this.#isChecking) return false;
    if (this.#check === undefined || this.#lap() <= PAUSE_MS) return true;
    this.#isChecking = true;
    this.#check().then(() => {
      this.#isChecking = false;
      this.#lap();
      this.#passed();
    }, this.#failed);
    return false;
  }

  /** Returns the time since the last call. */
  #lap(): number {
    const [before, now] = [this.#last, [performance.now(), Date.now()] as const];
    this.#last = now;
    return Math.max(now[0] - before[0], now[1] - before[1]);
  }
}
