const PING_MS = 250;
const INITIAL_MISSED_PINGS = 4;
const MAX_MISSED_PINGS = 64;

/**
 * Detects that the host's tab is unresponsive.
 *
 * The watchdog counts pings instead of time, so a pause of this tab is not blamed on the host.
 */
export class Watchdog {
  readonly #timer: ReturnType<typeof setInterval>;
  #unanswered = 0;
  #allowedMisses = INITIAL_MISSED_PINGS;

  /** `ping` returns whether it needs a response. */
  constructor(ping: () => boolean, onSilence: () => void) {
    this.#timer = setInterval(() => {
      if (this.#unanswered >= this.#allowedMisses) {
        // Back off, or two slow tabs could steal the lock from each other forever, before either has started its node.
        this.#allowedMisses = Math.min(2 * this.#allowedMisses, MAX_MISSED_PINGS);
        this.#unanswered = 0;
        onSilence();
      }
      this.#unanswered = ping() ? this.#unanswered + 1 : 0;
    }, PING_MS);
  }

  /** Records a sign of life. */
  onAlive(): void {
    this.#unanswered = 0;
  }

  /** Records that the node of another tab works, which also resets the backoff. */
  reset(): void {
    this.#unanswered = 0;
    this.#allowedMisses = INITIAL_MISSED_PINGS;
  }

  end(): void {
    clearInterval(this.#timer);
  }
}

/**
 * Calls `action` in a task that does not run while this tab is frozen, and is not delayed while it is hidden.
 *
 * Chromium lets a frozen tab take messages from a `BroadcastChannel`, although its store and its timers stand still.
 */
export function whenAwake(action: () => void): void {
  const { port1, port2 } = new MessageChannel();
  port1.onmessage = () => {
    port1.close();
    action();
  };
  port2.postMessage(null);
}
