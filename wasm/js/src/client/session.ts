/** The cluster forgets a session after a day without a write. */
const IDLE_MS = 3_600_000;

/** Numbers the writes of a client, so that each is applied once, however often it is sent. A write never changes its session. */
export class Session {
  readonly id = newId();
  /** Whether the answers that the cluster keeps take more room than the entry that would remove them. */
  hasLongAnswers = false;
  #next = 1;
  /** The numbers of the writes that wait for their answers. */
  readonly #open = new Set<number>();
  /** Whether a write was answered. Until then, the cluster may not know the session. */
  #isKnown = false;
  #isForgotten = false;
  /** By the wall clock: `performance.now()` stands still while the machine sleeps. */
  #usedMs = Date.now();

  /** Whether new writes need another session. */
  get isOver(): boolean {
    return this.#isForgotten || Math.abs(Date.now() - this.#usedMs) > IDLE_MS;
  }

  /** Returns the number of a new write. */
  begin(): number {
    const number = this.#next;
    this.#next += 1;
    this.#open.add(number);
    return number;
  }

  /** All writes with lower numbers are answered. */
  get openFrom(): number {
    return this.#isKnown ? Math.min(this.#next, ...this.#open) : 1;
  }

  end(number: number, isAnswered: boolean): void {
    if (isAnswered) [this.#isKnown, this.#usedMs] = [true, Date.now()];
    this.#open.delete(number);
  }

  /** Call this when the cluster no longer knows the session. */
  forget(): void {
    this.#isForgotten = true;
  }
}

/** A number that no other client has. JSON keeps it as it is. */
function newId(): number {
  const [high, low] = crypto.getRandomValues(new Uint32Array(2)) as unknown as readonly [number, number];
  return (high % 2 ** 21) * 2 ** 32 + low;
}
