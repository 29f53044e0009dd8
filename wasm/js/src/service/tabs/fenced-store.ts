import { ServiceError } from "../base/error.js";
import { ROWS, commit, openDatabase, putRows, readRows, result } from "../storage/database.js";
import type { Changes } from "../base/items.js";
import { isNodeKey } from "../members/split-store.js";
import type { Store } from "../base/store.js";
import { PageCacheGuard } from "./page-cache-guard.js";

/** The object store that holds the newest epoch under the key `NEWEST`, and each ended epoch as a key. */
const FENCE = "fence";
const NEWEST = "newest";
/**
 * The key of the epoch in which `Service.delete` last deleted the state, so that an open tab cannot bring the state
 * back.
 */
const DELETED = "deleted";
/** How long ended epochs are remembered. No tab stays frozen for a year. */
const RETENTION_MS = 365 * 24 * 60 * 60 * 1_000;
/** The key for trial writes. */
const PROBE = "probe";
/** The most bytes that `getRandomValues` fills at once. */
const MAX_RANDOM_BYTES = 65_536;

/** Returns the error of a tab that has used the state before its deletion. Such a tab must not bring the state back. */
export function deletionError(knownEpoch: number, deletedEpoch = 0): ServiceError | undefined {
  if (knownEpoch === 0 || knownEpoch >= deletedEpoch) return undefined;
  return new ServiceError("stopped", "The data was deleted from this browser.", undefined, "deleted");
}

/**
 * Returns whether a failed request aborts its transaction even after `commit()`. Firefox skips such a request and commits
 * the others, which would let a fenced tab write.
 */
function abortsAfterCommit(database: IDBDatabase): Promise<boolean> {
  return commit(database, [FENCE], (transaction) => {
    const fence = transaction.objectStore(FENCE);
    fence.put(true, PROBE);
    fence.add(true, PROBE);
    fence.delete(PROBE);
    transaction.commit();
  }).then(
    () => false,
    (error: Error) => error.name === "ConstraintError",
  );
}

/**
 * The store that the tabs of a browser share. Each tab that opens it starts a new epoch, which fences the previous tab:
 * that tab can no longer write, even if it was frozen and believes that it holds the lock.
 *
 * An epoch is never below the time of its start, so epochs also increase after the site's data is cleared.
 */
export class FencedStore implements Store {
  readonly #name: string;
  readonly #onLost: () => void;
  #database!: IDBDatabase;
  #guard: PageCacheGuard | undefined;
  /** One function for each open transaction, which rejects its promise. */
  readonly #rejecters = new Set<(error: Error) => void>();
  #epoch: number;
  readonly #isReadOnly: boolean;
  #commitsEarly = false;
  /** The size of the node's rows in the last failed write. The node needs this much space to continue. */
  failedBytes = 0;
  /** The epoch that this one has ended, or 0. Known once the store is open. */
  previousEpoch = 0;
  /** The epoch in which the state was last deleted. Known once the store is open. */
  deletedEpoch: number | undefined;
  /** All databases of the site. Known once the store is open. */
  databases: readonly IDBDatabaseInfo[] = [];

  /**
   * The epoch will be above `knownEpoch`. `onLost` is called when another tab has the store, the data is cleared,
   * or the page enters the back-forward cache amid a write.
   *
   * A store that `isReadOnly` opens without any write: it does not store its epoch, and ends no other one.
   */
  constructor(name: string, knownEpoch: number, onLost: () => void, isReadOnly = false) {
    this.#isReadOnly = isReadOnly;
    this.#name = name;
    this.#epoch = knownEpoch;
    this.#onLost = onLost;
  }

  get epoch(): number {
    return this.#epoch;
  }

  async open(): Promise<Map<number, Uint8Array>> {
    const knownEpoch = this.#epoch;
    const database = await openDatabase(this.#name, [ROWS, FENCE]);
    this.#database = database;
    this.#guard = new PageCacheGuard(this.#onLost);
    database.onversionchange = this.#onLost;
    database.onclose = () => {
      this.#onLost();
      this.#rejecters.forEach((reject) => reject(new Error("the browser has closed the store")));
    };
    try {
      await this.#commit([FENCE], (transaction) => this.#beginEpoch(transaction.objectStore(FENCE)));
      const deleted = deletionError(knownEpoch, this.deletedEpoch);
      if (deleted !== undefined) throw deleted;
      if (!this.#isReadOnly) this.#commitsEarly = await this.#whileOpen(abortsAfterCommit(database));
      // Chromium never settles this call if the data is cleared meanwhile, and only an open database reports that.
      if (indexedDB.databases !== undefined) this.databases = await this.#whileOpen(indexedDB.databases());
      return await this.#whileOpen(readRows(database));
    } catch (error) {
      await this.close();
      // A clearing can fail a request before the `close` event. The name of that error would mean forbidden storage.
      if (error instanceof DOMException && error.name === "InvalidStateError")
        throw new DOMException(`the browser has closed the store: ${error.message}`, "AbortError");
      throw error;
    }
  }

  /** Deletes all rows of a store that is not open, and fences its holder in the same transaction. */
  async erase(): Promise<void> {
    const database = await openDatabase(this.#name, [ROWS, FENCE]);
    await commit(database, [ROWS, FENCE], (transaction) => {
      transaction.objectStore(ROWS).clear();
      this.#beginEpoch(transaction.objectStore(FENCE), [NEWEST, DELETED]);
    }).finally(() => database.close());
  }

  #commit(tables: readonly string[], fill: (transaction: IDBTransaction) => void): Promise<void> {
    return this.#whileOpen(
      commit(this.#database, tables, (transaction) => {
        fill(transaction);
        this.#guard?.watch(transaction);
      }),
    );
  }

  /** Rejects when the data is cleared. Chromium never ends a transaction that has begun while it closes the database. */
  #whileOpen<T>(work: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#rejecters.add(reject);
      void work.then(resolve, reject).then(() => this.#rejecters.delete(reject));
    });
  }

  /** Stores the new epoch under these keys. */
  #beginEpoch(fence: IDBObjectStore, keys = [NEWEST]): void {
    const deleted: IDBRequest<number | undefined> = fence.get(DELETED);
    const request: IDBRequest<number | undefined> = fence.get(NEWEST);
    request.onsuccess = () => {
      this.deletedEpoch = deleted.result;
      const last = request.result ?? 0;
      this.previousEpoch = last;
      this.#epoch = Math.max(last + 1, this.#epoch + 1, Date.now());
      if (!this.#isReadOnly) {
        fence.delete(IDBKeyRange.upperBound(last - RETENTION_MS));
        fence.put(true, last);
        for (const key of keys) fence.put(this.#epoch, key);
      }
      fence.transaction.commit();
    };
  }

  write(changes: Changes): Promise<void> {
    return this.#commit([ROWS, FENCE], (transaction) => {
      // `add` fails if this epoch has ended. A check in a callback would block all tabs if this one froze before it.
      transaction.objectStore(FENCE).add(true, this.#epoch);
      transaction.objectStore(FENCE).delete(this.#epoch);
      putRows(transaction, changes);
      if (this.#commitsEarly) transaction.commit();
    }).catch(async (error: unknown) => {
      this.failedBytes = [...changes].reduce((sum, [key, row]) => sum + (isNodeKey(key) ? (row?.length ?? 0) : 0), 0);
      await this.check();
      throw error;
    });
  }

  /** Returns whether the browser would store this number of bytes. */
  hasSpace(bytes: number): Promise<boolean> {
    const noise = new Uint8Array(bytes); // Browsers compress what they store.
    for (let at = 0; at < bytes; at += MAX_RANDOM_BYTES)
      crypto.getRandomValues(noise.subarray(at, at + MAX_RANDOM_BYTES));
    return commit(this.#database, [FENCE], (transaction) => {
      transaction.objectStore(FENCE).put(noise, PROBE);
      transaction.objectStore(FENCE).delete(PROBE);
      transaction.commit();
    }).then(
      () => true,
      () => false,
    );
  }

  /** Calls `onLost` and throws if this epoch has ended. */
  async check(): Promise<void> {
    if (await this.#isNewest()) return;
    this.#onLost();
    throw new Error("another tab runs the node now");
  }

  async #isNewest(): Promise<boolean> {
    try {
      const fence = this.#database.transaction(FENCE).objectStore(FENCE);
      const newest = result<unknown>(fence.get(NEWEST));
      fence.transaction.commit();
      return (await this.#whileOpen(newest)) === this.#epoch;
    } catch {
      return false; // The browser has closed the database. The next holder opens it again, or learns why it cannot.
    }
  }

  async close(): Promise<void> {
    this.#guard?.end();
    this.#database?.close(); // It can have failed to open.
  }
}
