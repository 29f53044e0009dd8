import { type ClientRequest, PING } from "./protocol.js";

/** A page cannot see the progress of an upload, so it assumes this speed: 0.8 Mbit/s. */
const CHARACTERS_PER_MS = 100;

/**
 * Tells a silent node from a busy node and from a slow link, for the requests of one connection.
 *
 * A request waits as long as the node responds to earlier requests, behind which it can be queued, or to requests of
 * its kind. Other responses prove nothing: a node without a quorum serves stale queries, and a node whose queries are
 * stuck serves writes.
 */
export class Progress {
  readonly startMs = performance.now();
  /** The time of the last response for which a caller was still waiting. */
  responseMs = -Infinity;
  /** The last such response for each kind of request. Request IDs increase. */
  readonly #responses = new Map<string, { readonly id: number; readonly atMs: number }>();
  /** The time of the last part of a long response. All other responses wait behind that response. */
  #partMs = -Infinity;
  /** The time until which a long request probably occupies the link. */
  #uploadMs = 0;
  /** The longest time that the link has needed for the handshake, or for a part. */
  #linkDelayMs = 0;

  onOpen(): void {
    this.#linkDelayMs = performance.now() - this.startMs;
  }

  onPart(isFirst: boolean): void {
    const now = performance.now();
    if (!isFirst) this.#linkDelayMs = Math.max(this.#linkDelayMs, now - this.#partMs);
    this.#partMs = now;
  }

  /** Returns a function that says from which time the node counts as silent to this request. */
  onRequest(id: number, request: ClientRequest, length: number, attemptMs: number): () => number {
    this.#uploadMs = Math.max(this.#uploadMs, performance.now() + length / CHARACTERS_PER_MS);
    let sinceMs = this.#uploadMs;
    return () => {
      for (const [kind, response] of this.#responses) {
        // A ping only asks whether the node is alive.
        const isProgress = response.id < id || kind === kindOf(request) || request === PING;
        if (isProgress) sinceMs = Math.max(sinceMs, response.atMs);
      }
      return Math.max(sinceMs, this.#partMs) + this.#linkDelayMs + attemptMs;
    };
  }

  onResponse(id: number, request: ClientRequest): void {
    this.responseMs = performance.now();
    this.#responses.set(kindOf(request), { id, atMs: this.responseMs });
  }
}

function kindOf(request: ClientRequest): string {
  if (!("query" in request)) return Object.keys(request).join();
  return typeof request.query.when === "string" ? request.query.when : "changed";
}
