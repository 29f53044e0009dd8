const PING_MS = 250;
const FIRST_PATIENCE = 4;
const MOST_PATIENCE = 64;

/**
 * Notices that the tab with the node does not answer.
 *
 * It counts pings, not time: so a pause of this tab is not blamed on the other one.
 */
export class Watchdog {
  readonly #timer: ReturnType<typeof setInterval>;
  #unanswered = 0;
  #patience = FIRST_PATIENCE;

  /** `ping` returns whether it has sent a ping. */
  constructor(ping: () => boolean, onSilence: () => void) {
    this.#timer = setInterval(() => {
      if (this.#unanswered >= this.#patience) {
        // Two slow tabs must not take the lock from each other forever, before either has started its node.
        this.#patience = Math.min(2 * this.#patience, MOST_PATIENCE);
        this.#unanswered = 0;
        onSilence();
      }
      this.#unanswered = ping() ? this.#unanswered + 1 : 0;
    }, PING_MS);
  }

  /** Takes note of a sign of life. */
  hear(): void {
    this.#unanswered = 0;
  }

  /** Takes note that a node has started. */
  reset(): void {
    this.#unanswered = 0;
    this.#patience = FIRST_PATIENCE;
  }

  end(): void {
    clearInterval(this.#timer);
  }
}

/**
 * Calls `act` in a task that does not run while this tab is frozen, and is not delayed while it is hidden.
 *
 * Chromium lets a frozen tab take messages from a `BroadcastChannel`, although its store and its timers stand still.
 */
export function whenAwake(act: () => void): void {
  const { port1, port2 } = new MessageChannel();
  port1.onmessage = () => {
    port1.close();
    act();
  };
  port2.postMessage(null);
}
