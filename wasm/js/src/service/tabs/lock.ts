/**
 * Waits for a Web Lock, runs `hold` with it, and waits again, until {@link end}.
 *
 * The controller that `hold` gets is aborted when another tab steals the lock.
 */
export class TabLock {
  readonly #name: string;
  #attempt = new AbortController();
  #isHeld = false;
  #mustSteal = false;
  #isEnded = false;
  /** Resolves when the lock is released after {@link end}. Rejects if the browser refuses locks, or `hold` fails. */
  readonly released: Promise<void>;

  constructor(name: string, hold: (session: AbortController) => Promise<void>) {
    this.#name = name;
    this.released = this.#run(hold);
  }

  get isHeld(): boolean {
    return this.#isHeld;
  }

  async #run(hold: (session: AbortController) => Promise<void>): Promise<void> {
    while (!this.#isEnded) {
      const attempt = new AbortController();
      const options = this.#mustSteal ? { steal: true } : { signal: attempt.signal };
      this.#attempt = attempt;
      this.#mustSteal = false;
      let held: Promise<void> | undefined;
      try {
        await new Promise((resolve, reject) => {
          // Chromium can miss an abort that closely follows the request, and then leaves the request waiting.
          attempt.signal.addEventListener("abort", () => held ?? resolve(undefined));
          const onGranted = (): Promise<void> | undefined => {
            if (attempt.signal.aborted) return undefined;
            this.#isHeld = true;
            held = hold(attempt);
            return held;
          };
          navigator.locks.request(this.#name, options, onGranted).then(resolve, reject);
        });
      } catch (error) {
        if ((error as Error).name !== "AbortError") throw error;
        attempt.abort();
        await held;
      } finally {
        this.#isHeld = false;
      }
    }
  }

  /** Takes the lock from its holder. Does nothing without a holder: then the browser is only slow. */
  async steal(): Promise<void> {
    const { held = [] } = await navigator.locks.query();
    if (this.#isHeld || !held.some(({ name }) => name === this.#name)) return;
    this.#mustSteal = true;
    this.#attempt.abort();
  }

  /** Stops waiting. If `hold` runs, the lock is released when that has ended. */
  end(): void {
    this.#isEnded = true;
    if (!this.#isHeld) this.#attempt.abort();
  }
}
