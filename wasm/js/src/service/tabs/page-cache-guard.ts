import { onPageCache } from "../base/page-lifecycle.js";

/**
 * Aborts the transactions that a page would take into the back-forward cache. In WebKit, they would block the database
 * for all other pages.
 */
export class PageCacheGuard {
  readonly #open = new Set<IDBTransaction>();
  readonly #ended = new AbortController();
  readonly #onAborted: () => void;
  #isCached = false;

  constructor(onAborted: () => void) {
    this.#onAborted = onAborted;
    onPageCache("pagehide", () => this.#setCached(true), this.#ended.signal);
    onPageCache("pageshow", () => this.#setCached(false), this.#ended.signal);
  }

  /** Call this after the requests of a transaction, and after any early `commit()`. */
  watch(transaction: IDBTransaction): void {
    if (this.#isCached) return this.#abort(transaction);
    this.#open.add(transaction);
    for (const type of ["complete", "abort"]) transaction.addEventListener(type, () => this.#open.delete(transaction));
  }

  #setCached(isCached: boolean): void {
    this.#isCached = isCached;
    if (isCached) for (const transaction of this.#open) this.#abort(transaction);
  }

  #abort(transaction: IDBTransaction): void {
    try {
      transaction.abort();
    } catch {
      return; // The transaction is committing, for which it does not need this page.
    }
    this.#onAborted();
  }

  end(): void {
    this.#ended.abort();
  }
}
