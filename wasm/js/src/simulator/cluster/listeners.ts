import { warnOnce } from "../../warn.js";
import { type ClusterSnapshot, hasNews } from "./snapshot.js";

/** How often the listeners are called for one outermost call, if they keep changing the cluster. */
const MAX_ROUNDS = 1_000;

interface Subscription {
  readonly listener: (snapshot: ClusterSnapshot) => void;
  /** The last snapshot that the listener got; `undefined` if it must be called in any case. */
  seen: ClusterSnapshot | undefined;
}

/** The listeners of a cluster. None is notified amid an act, or while another one runs. */
export class Listeners {
  readonly #subscriptions = new Set<Subscription>();
  readonly #snapshot: () => ClusterSnapshot;
  #isBusy = false;

  constructor(snapshot: () => ClusterSnapshot) {
    this.#snapshot = snapshot;
  }

  /** Calls a listener, and subscribes it unless it throws. Returns a function that unsubscribes. */
  add(listener: Subscription["listener"]): () => void {
    const subscription = { listener, seen: this.#snapshot() };
    this.#deferDuring(() => {
      listener(subscription.seen);
      this.#subscriptions.add(subscription);
    });
    return () => void this.#subscriptions.delete(subscription);
  }

  /** Makes a call. An outermost call notifies even of an equal snapshot, since listeners can also read the settings. */
  notifyAfter<R>(call: () => R): R {
    if (this.#isBusy) return call();
    return this.#deferDuring(() => {
      const result = call();
      for (const subscription of this.#subscriptions) subscription.seen = undefined;
      return result;
    });
  }

  #deferDuring<R>(call: () => R): R {
    if (this.#isBusy) return call();
    this.#isBusy = true;
    try {
      const result = call();
      this.#notify();
      return result;
    } finally {
      this.#isBusy = false;
    }
  }

  /** Brings all listeners up to date, and then throws the first exception of a listener. */
  #notify(): void {
    const errors: unknown[] = [];
    const isBehind = ({ seen }: Subscription): boolean => seen === undefined || hasNews(seen, this.#snapshot());
    for (let round = 0; [...this.#subscriptions].some(isBehind); round += 1) {
      if (round === MAX_ROUNDS) {
        warnOnce(
          "subscribe",
          `has given up after ${MAX_ROUNDS} calls in a row: let a listener act only on a condition`,
        );
        break;
      }
      for (const subscription of this.#subscriptions) {
        if (!isBehind(subscription)) continue;
        const { listener } = subscription;
        subscription.seen = this.#snapshot();
        try {
          listener(subscription.seen);
        } catch (error) {
          errors.push(error);
        }
      }
    }
    if (errors.length > 0) throw errors[0];
  }
}
