/** A host resumes if its successor has neither taken over nor asked again for this long. That tab has probably crashed. */
const RESUME_MS = 3_000;

/** A tab's place in the line for the node. */
interface Claim {
  readonly tab: string;
  /** Defined from the tab's request until it is told to take over. */
  onDrained?: (() => void) | undefined;
  /** The calls that have arrived after this claim, and before the next claim. */
  readonly deferred: { readonly id: string; readonly begin: () => void }[];
}

/**
 * Drains a host before another tab takes its node. Writes are stored meanwhile, and the next host applies them.
 *
 * Only the host that applies a write knows the state right after it. The next host could answer only with a later state.
 * Safety does not depend on this: the fence protects the store.
 */
export class Handover {
  /** In the order of the stored commands. Only the first tab is told to take over, so each takeover makes progress. */
  readonly #claims: Claim[] = [];
  readonly #deferredIds = new Set<string>();
  #timer: ReturnType<typeof setTimeout> | undefined;
  readonly #onResume: () => void;

  constructor(onResume: () => void) {
    this.#onResume = onResume;
  }

  /** Defers all later calls until `tab` has the node. */
  claim(tab: string): Claim {
    const known = this.#claims.find((claim) => claim.tab === tab);
    if (known !== undefined) return known;
    const claim = { tab, deferred: [] };
    this.#claims.push(claim);
    if (this.#claims.length === 1) this.#restartTimer();
    return claim;
  }

  request(tab: string, onDrained: () => void): void {
    const claim = this.claim(tab);
    claim.onDrained = onDrained;
    if (claim === this.#claims[0]) this.#restartTimer();
  }

  /** Begins a call now, or when all earlier claims are withdrawn. Returns whether the call has begun. */
  admit(id: string, begin: () => void): boolean {
    const last = this.#claims.at(-1);
    if (last === undefined) {
      begin();
      return true;
    }
    last.deferred.push({ id, begin });
    this.#deferredIds.add(id);
    return false;
  }

  /** Tells the successor to take over, unless one of these writes has begun. */
  proceed(unansweredWrites: Iterable<string>): void {
    const [successor] = this.#claims;
    if (successor?.onDrained === undefined) return;
    for (const id of unansweredWrites) if (!this.#deferredIds.has(id)) return;
    successor.onDrained();
    successor.onDrained = undefined;
  }

  /** Stops waiting for a tab. */
  withdraw(tab: string): void {
    const at = this.#claims.findIndex((claim) => claim.tab === tab);
    if (at < 0) return;
    const { deferred } = this.#claims.splice(at, 1)[0]!;
    if (at > 0) {
      this.#claims[at - 1]!.deferred.push(...deferred);
      return;
    }
    this.#restartTimer();
    for (const { id, begin } of deferred) {
      this.#deferredIds.delete(id);
      begin();
    }
    this.#onResume();
  }

  #restartTimer(): void {
    const [successor] = this.#claims;
    clearTimeout(this.#timer);
    if (successor !== undefined) this.#timer = setTimeout(() => this.withdraw(successor.tab), RESUME_MS);
  }

  end(): void {
    clearTimeout(this.#timer);
    this.#claims.length = 0;
  }
}
