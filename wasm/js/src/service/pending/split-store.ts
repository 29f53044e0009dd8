import type { Changes } from "../items.js";
import { storageError } from "../storage-error.js";
import type { Store } from "../store.js";

/** The highest key that does not belong to the node. */
export const FIRST_KEY = -1_000;

/** An open store, of which the node has one part and the pending commands have the other. */
export interface SplitStore {
  /** The part of the node. To close it does nothing. */
  readonly node: Store;
  /** The other rows. */
  readonly rows: ReadonlyMap<number, Uint8Array>;
  /** Writes after all earlier writes of both parts. After a failure, nothing is written. */
  write(changes: Changes): Promise<void>;
  /** Closes the store after the writes. */
  close(): Promise<void>;
}

export async function openSplit(store: Store): Promise<SplitStore> {
  const all = [...(await store.open().catch(explain))];
  const nodeRows = new Map(all.filter(([key]) => key > FIRST_KEY));
  let written = Promise.resolve();
  const write = (changes: Changes): Promise<void> => {
    written = written.then(() => store.write(changes)).catch(explain);
    return written;
  };
  const open = async (): Promise<Map<number, Uint8Array>> => {
    const rows = new Map(nodeRows);
    nodeRows.clear(); // The node has its own copy from now on.
    return rows;
  };
  const close = (): Promise<void> => store.close();
  return {
    node: { open, write, close: async () => {} },
    rows: new Map(all.filter(([key]) => key <= FIRST_KEY)),
    write,
    close: () => written.then(close, close),
  };
}

function explain(error: unknown): never {
  throw storageError(error);
}
