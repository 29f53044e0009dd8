/** A tab that was idle for this long may have been frozen. A node with a leader runs more often than this. */
const PAUSE_MS = 1_000;

/** Suspends a node after a pause, until a check shows that no other tab has taken over its store. */
export class Fence {
  readonly #check: (() => Promise<void>) | undefined;
  readonly #onPassed: () => void;
  readonly #onFailed: (error: unknown) => void;
  /**
   * The time of the last call, by two clocks: the first can stop while the machine sleeps, the second can be set back.
   */
  #last = [performance.now(), Date.now()] as const;
  #isChecking = false;

  /** `check` rejects if the store was taken over. Each check ends with a call of `onPassed` or `onFailed`. */
  constructor(check: (() => Promise<void>) | undefined, onPassed: () => void, onFailed: (error: unknown) => void) {
    this.#check = check;
    this.#onPassed = onPassed;
    this.#onFailed = onFailed;
  }

  /** Returns whether the node may run now. */
  isOpen(): boolean {
    if (this.#isChecking) return false;
    if (this.#check === undefined || this.#elapsedMs() <= PAUSE_MS) return true;
    this.#isChecking = true;
    this.#check().then(() => {
      this.#isChecking = false;
      this.#elapsedMs();
      this.#onPassed();
    }, this.#onFailed);
    return false;
  }

  /** Returns the time since the last call. */
  #elapsedMs(): number {
    const [before, now] = [this.#last, [performance.now(), Date.now()] as const];
    this.#last = now;
    return Math.max(now[0] - before[0], now[1] - before[1]);
  }
}
