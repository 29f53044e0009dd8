/** A host resumes if its successor has neither taken over nor asked again for this long. That tab has probably closed. */
const RESUME_MS = 3_000;

/**
 * Drains a host before another tab takes its node.
 *
 * Only the host that applies a write knows the state right after it. The next host could answer only with a later state.
 * Safety does not depend on this: the fence protects the store.
 */
export class Handover {
  /** Only one tab is told to take over, or the second would interrupt the first. */
  #successor: string | undefined;
  #onDrained: (() => void) | undefined;
  /** The calls that have arrived during the handover. Their guests resend them to the next host. */
  #deferred: (() => void)[] = [];
  #timer: ReturnType<typeof setTimeout> | undefined;

  request(successor: string, onDrained: () => void): void {
    this.#successor ??= successor;
    if (this.#successor !== successor) return;
    this.#onDrained = onDrained;
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#resume(), RESUME_MS);
  }

  /** Begins a call now, or when the handover has failed. */
  admit(begin: () => void): void {
    if (this.#successor === undefined) begin();
    else this.#deferred.push(begin);
  }

  /** Call this while no answer to a write is outstanding. */
  recordDrained(): void {
    this.#onDrained?.();
    this.#onDrained = undefined;
  }

  #resume(): void {
    this.end();
    this.#successor = undefined;
    for (const begin of this.#deferred.splice(0)) begin();
  }

  end(): void {
    clearTimeout(this.#timer);
    this.#onDrained = undefined;
  }
}
