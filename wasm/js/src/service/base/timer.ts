/** A worker that responds after the delay that it is sent. A new delay replaces the previous delay. */
const WORKER =
  "let timer; onmessage = ({ data }) => { clearTimeout(timer); timer = setTimeout(postMessage, data, 0); };";

const MAX_DELAY_MS = 2 ** 31 - 1;

/**
 * A timer that is also on time in a tab in the background.
 *
 * Browsers throttle the timers of hidden pages to a second or more, but not the timers of their workers. With late
 * heartbeats, the other tabs would keep electing new leaders.
 */
export class Timer {
  readonly #run: () => void;
  #timeout: ReturnType<typeof setTimeout> | undefined;
  #worker: Worker | undefined;

  constructor(run: () => void) {
    this.#run = run;
  }

  /** Calls the function after this time, and perhaps earlier, too. */
  set(waitMs: number): void {
    const wait = Math.min(waitMs, MAX_DELAY_MS);
    clearTimeout(this.#timeout);
    this.#timeout = setTimeout(this.#run, wait);
    if (globalThis.document?.hidden !== true) return;
    this.#worker ??= this.#startWorker();
    this.#worker?.postMessage(wait);
  }

  /** Returns `undefined` if the page may not start this worker. The page's own timers must then suffice. */
  #startWorker(): Worker | undefined {
    const url = URL.createObjectURL(new Blob([WORKER], { type: "text/javascript" }));
    try {
      const worker = new Worker(url);
      worker.onmessage = this.#run;
      return worker;
    } catch {
      return undefined;
    } finally {
      URL.revokeObjectURL(url);
    }
  }

  end(): void {
    clearTimeout(this.#timeout);
    this.#worker?.terminate();
  }
}
