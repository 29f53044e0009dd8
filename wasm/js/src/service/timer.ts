/** A worker that answers after the number of milliseconds that it gets. A later number replaces an earlier one. */
const WORKER =
  "let timer; onmessage = ({ data }) => { clearTimeout(timer); timer = setTimeout(postMessage, data, 0); };";

const LONGEST_MS = 2 ** 31 - 1;

/**
 * A timer that is also on time in a tab in the background.
 *
 * Browsers let the timers of such pages wait for a second or longer, but not those of their workers. With late heartbeats,
 * the other tabs would elect a new leader each time.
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
    const wait = Math.min(waitMs, LONGEST_MS);
    clearTimeout(this.#timeout);
    this.#timeout = setTimeout(this.#run, wait);
    if (globalThis.document?.hidden !== true) return;
    this.#worker ??= this.#startWorker();
    this.#worker?.postMessage(wait);
  }

  /** Returns nothing if the page does not allow this worker: then the timers of the page must do. */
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
