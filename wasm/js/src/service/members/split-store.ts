import { BACKUP_KEY } from "../storage/backup.js";
import type { Changes } from "../base/items.js";
import { RECORD_KEY } from "../storage/keys.js";
import { writeSparingRecord } from "../storage/record.js";
import { storageError } from "../storage/storage-error.js";
import type { Store } from "../base/store.js";

/** The highest key that does not belong to the node. */
export const FIRST_KEY = -1_000;

/** Returns whether a row belongs to the node, which has two keys among those of the journal. */
export const isNodeKey = (key: number): boolean => key > FIRST_KEY || key === BACKUP_KEY || key === RECORD_KEY;

/** An open store whose keys are split between the node and the journal of pending commands. */
export interface SplitStore {
  /** The node's part. Closing it does nothing. */
  readonly node: Store;
  /** The journal's rows, as of when the store was opened. */
  readonly rows: ReadonlyMap<number, Uint8Array>;
  /** Writes after all earlier writes of both parts. After a failure, nothing is written. */
  write(changes: Changes): Promise<void>;
  /** Closes the store after the writes. */
  close(): Promise<void>;
}

export async function openSplit(store: Store): Promise<SplitStore> {
  const all = [...(await store.open().catch(throwStorageError))];
  const nodeRows = new Map(all.filter(([key]) => isNodeKey(key)));
  let lastWrite = Promise.resolve();
  const write = (changes: Changes): Promise<void> => {
    lastWrite = lastWrite.then(() => writeSparingRecord(store, changes)).catch(throwStorageError);
    return lastWrite;
  };
  const open = async (): Promise<Map<number, Uint8Array>> => {
    const rows = new Map(nodeRows);
    nodeRows.clear(); // The node has its own copy from now on.
    return rows;
  };
  const close = (): Promise<void> => store.close();
  return {
    node: { open, write, close: async () => {} },
    rows: new Map(all.filter(([key]) => !isNodeKey(key))),
    write,
    close: () => lastWrite.then(close, close),
  };
}

function throwStorageError(error: unknown): never {
  throw storageError(error);
}
