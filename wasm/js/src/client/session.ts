/** A session that was idle for this long is replaced, well before the cluster expires it after a day. */
const IDLE_MS = 3_600_000;

/**
 * Assigns sequence numbers to a client's writes, so that the cluster can deduplicate retries. A write never changes its
 * session.
 */
export class Session {
  readonly id = newId();
  /** Whether the responses that the cluster caches are larger than the log entry that would release them. */
  hasLargeResponses = false;
  #next = 1;
  /** The sequence numbers of the writes that have no response yet. */
  readonly #open = new Set<number>();
  /** Whether any write has had a response. Until then, the cluster may not know the session. */
  #isKnown = false;
  #isExpired = false;
  /** The time of the last use, by the wall clock: `performance.now()` stops while the machine sleeps. */
  #usedMs = Date.now();

  /** Whether new writes need another session. */
  get isExpired(): boolean {
    return this.#isExpired || Math.abs(Date.now() - this.#usedMs) > IDLE_MS;
  }

  /** Returns the sequence number of a new write. */
  begin(): number {
    const seq = this.#next;
    this.#next += 1;
    this.#open.add(seq);
    return seq;
  }

  /** The first unacknowledged sequence number. */
  get openFrom(): number {
    const [oldest = this.#next] = this.#open; // A set keeps the order of insertion.
    return this.#isKnown ? oldest : 1;
  }

  end(seq: number, hasResponse: boolean): void {
    if (hasResponse) [this.#isKnown, this.#usedMs] = [true, Date.now()];
    this.#open.delete(seq);
  }

  /** Call this when the cluster no longer knows the session. */
  expire(): void {
    this.#isExpired = true;
  }
}

/** Returns a random session ID of 53 bits, which survives JSON. */
function newId(): number {
  const [high, low] = crypto.getRandomValues(new Uint32Array(2)) as unknown as readonly [number, number];
  return (high % 2 ** 21) * 2 ** 32 + low;
}
