import type { Bytes } from "../../bytes.js";

/**
 * The durable storage of a node: a table from integer keys to bytes.
 *
 * `memory()`, `indexedDb()` and `folder()` are stores. To write your own, pass an object with these methods.
 */
export interface Store {
  /** Whether the store holds a Web Lock while it is open. @internal */
  readonly hasWebLock?: boolean;
  /**
   * Opens the table and returns all rows. Must throw if another node uses the table, in any process: both nodes would
   * vote.
   */
  open(): Promise<ReadonlyMap<number, Uint8Array>>;
  /**
   * Makes the changes atomically, and resolves when they would survive a power failure. `undefined` removes a row.
   * Calls never overlap. After a `QuotaExceededError` or `ENOSPC`, a smaller write can follow.
   */
  write(changes: ReadonlyMap<number, Bytes | undefined>): Promise<void>;
  /** Closes the table. It can be opened again. */
  close(): Promise<void>;
}
