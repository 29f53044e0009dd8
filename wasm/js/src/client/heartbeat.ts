/** The pause between pings, and how long a node gets to respond to a ping. */
export const PING_MS = 4_000;

/** Pings while anybody listens. A watch waits in silence, so only a ping finds a frozen node or a half-open connection. */
export class Heartbeat {
  readonly #ping: () => Promise<unknown>;
  readonly #listeners = new Set<object>();
  #timer: ReturnType<typeof setTimeout> | undefined;
  #isStopped = false;

  constructor(ping: () => Promise<unknown>) {
    this.#ping = ping;
  }

  add(listener: object): void {
    this.#listeners.add(listener);
    this.#schedule();
  }

  delete(listener: object): void {
    this.#listeners.delete(listener);
  }

  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#timer);
  }

  #schedule(): void {
    if (!this.#isStopped && this.#listeners.size > 0) this.#timer ??= setTimeout(() => void this.#beat(), PING_MS);
  }

  async #beat(): Promise<void> {
    // A ping that fails has ended its connection, which moves all requests to the next node.
    if (this.#listeners.size > 0) await this.#ping().catch(() => {});
    this.#timer = undefined;
    this.#schedule();
  }
}
