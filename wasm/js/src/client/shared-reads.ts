import type { ServiceError } from "../service/base/error.js";

/**
 * Keeps one linearizable read in flight, because each response can carry the whole state.
 *
 * A call cannot share a read that has begun before it, which can miss a write. So it shares the next one.
 */
export class SharedReads {
  readonly #request: (timeoutMs: number) => Promise<unknown>;
  readonly #timeoutMs: number;
  #current: Promise<unknown> | undefined;
  #next: Promise<unknown> | undefined;

  constructor(request: (timeoutMs: number) => Promise<unknown>, timeoutMs: number) {
    this.#request = request;
    this.#timeoutMs = timeoutMs;
  }

  async read(): Promise<void> {
    const endMs = performance.now() + this.#timeoutMs;
    for (;;) {
      try {
        await this.#share(endMs);
        return;
      } catch (error) {
        // A shared read has the deadline of its earliest call.
        if ((error as ServiceError).code !== "timed-out" || performance.now() >= endMs) throw error;
      }
    }
  }

  #share(endMs: number): Promise<unknown> {
    if (this.#next !== undefined) return this.#next;
    if (this.#current === undefined) return this.#begin(endMs);
    const beginNext = (): Promise<unknown> => {
      this.#next = undefined;
      return this.#begin(endMs);
    };
    this.#next = this.#current.then(beginNext, beginNext);
    return this.#next;
  }

  #begin(endMs: number): Promise<unknown> {
    this.#current = this.#request(endMs - performance.now()).finally(() => {
      this.#current = undefined;
    });
    return this.#current;
  }
}
