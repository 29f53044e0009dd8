import { createHash } from "node:crypto";
import { stringify } from "../../client/integers.js";

/** Remembers for a short time which results of queries were delivered from the current state. */
export class RecentResults {
  readonly #lifetimeMs: number;
  #state: unknown;
  /** When each result was delivered, the oldest first. */
  readonly #deliveredMs = new Map<string, number>();

  constructor(lifetimeMs: number) {
    this.#lifetimeMs = lifetimeMs;
  }

  add(state: unknown, query: unknown, digest: number): void {
    this.#prune(state);
    const key = keyOf(query, digest);
    this.#deliveredMs.delete(key); // Moves the key to the end.
    this.#deliveredMs.set(key, performance.now());
  }

  has(state: unknown, query: unknown, digest: number): boolean {
    this.#prune(state);
    return this.#deliveredMs.has(keyOf(query, digest));
  }

  #prune(state: unknown): void {
    if (state !== this.#state) this.#deliveredMs.clear();
    this.#state = state;
    for (const [key, deliveredMs] of this.#deliveredMs) {
      if (performance.now() - deliveredMs < this.#lifetimeMs) break;
      this.#deliveredMs.delete(key);
    }
  }
}

/** A hash, because a query can be long. */
function keyOf(query: unknown, digest: number): string {
  return createHash("sha256")
    .update(stringify([query, digest]))
    .digest("base64");
}
