import { warnOnce } from "../../warn.js";
import { areEqual } from "./share.js";
import { type ClusterSnapshot, hasNews } from "./snapshot.js";
import type { ClusterState } from "./state.js";

/** How deeply notifications may nest, if listeners keep changing the cluster. The stack has room for that. */
const MAX_DEPTH = 500;

interface Source {
  readonly state: Readonly<ClusterState>;
  snapshot(): ClusterSnapshot;
}

/** What a listener can show. */
interface View {
  readonly snapshot: ClusterSnapshot;
  /** What acts can change outside the snapshot, as plain data. */
  readonly setup: object;
}

function viewOf(source: Source): View {
  const { settings, options, stuck } = source.state;
  return { snapshot: source.snapshot(), setup: { settings, options: [...options], stuck: [...stuck] } };
}

interface Subscription {
  readonly listener: (snapshot: ClusterSnapshot) => void;
  /** The view at the listener's last call; `undefined` if it must be called in any case. */
  seen: View | undefined;
}

/**
 * The listeners of a cluster. None is notified amid an act. A listener's own act notifies before it returns, because
 * programs rely on a flag against that recursion.
 */
export class Listeners {
  readonly #subscriptions = new Set<Subscription>();
  readonly #source: Source;
  #isActing = false;
  /** The number of notifications in progress. */
  #depth = 0;
  /** Whether the current outermost call has reached {@link MAX_DEPTH}. */
  #hasGivenUp = false;

  constructor(source: Source) {
    this.#source = source;
  }

  /** Whether a call of {@link notifyAfter} has yet to finish its act. */
  get isActing(): boolean {
    return this.#isActing;
  }

  /** Calls a listener, and subscribes it unless it throws. Returns a function that unsubscribes. */
  add(listener: Subscription["listener"]): () => void {
    const subscription = { listener, seen: viewOf(this.#source) };
    listener(subscription.seen.snapshot);
    this.#subscriptions.add(subscription);
    return () => void this.#subscriptions.delete(subscription);
  }

  /** Makes a call, and then notifies, unless the call throws or is part of another act. */
  notifyAfter<R>(call: () => R): R {
    if (this.#isActing) return call();
    this.#isActing = true;
    let result: R;
    try {
      result = call();
    } finally {
      this.#isActing = false;
    }
    if (this.#depth === 0) this.#beginNotifying();
    if (this.#depth === MAX_DEPTH) this.#giveUp();
    if (!this.#hasGivenUp) this.#notify();
    return result;
  }

  /** An outermost call notifies even of an equal view, since listeners can also read the history. */
  #beginNotifying(): void {
    this.#hasGivenUp = false;
    for (const subscription of this.#subscriptions) subscription.seen = undefined;
  }

  #giveUp(): void {
    this.#hasGivenUp = true;
    warnOnce("subscribe", `has given up after ${MAX_DEPTH} nested calls: let a listener act only on a condition`);
  }

  /** Brings all listeners up to date, and then throws the first exception of a listener. */
  #notify(): void {
    const errors: unknown[] = [];
    this.#depth += 1;
    for (const subscription of this.#subscriptions) {
      const { listener, seen } = subscription;
      try {
        const view = viewOf(this.#source);
        if (seen !== undefined && !hasNews(seen.snapshot, view.snapshot) && areEqual(seen.setup, view.setup)) continue;
        subscription.seen = view;
        listener(view.snapshot);
      } catch (error) {
        errors.push(error);
      }
    }
    this.#depth -= 1;
    if (errors.length > 0) throw errors[0];
  }
}
