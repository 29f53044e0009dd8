import type { Changes } from "../items.js";
import type { Store } from "../store.js";
import { BELONGING, type Belonging, decodeBelonging, encodeBelonging, memberOf } from "./cluster-identity.js";

/** The rows of a node. */
export type Rows = ReadonlyMap<number, Uint8Array>;

/**
 * The open store of a member, which outlasts its nodes: to begin a cluster, or to join one, it starts a new node.
 *
 * All writes keep their order. So the store names the cluster before it has any log of it.
 */
export class Shelf {
  readonly #store: Store;
  #rows = new Map<number, Uint8Array>();
  /** After a failure, it stays rejected: no later write may be made without the earlier ones. */
  #written: Promise<void> = Promise.resolve();
  #givenUp: Error | undefined;
  #belonging = memberOf(0);
  /** Whether a member has used the store before. */
  wasUsed = false;

  constructor(store: Store) {
    this.#store = store;
  }

  /** Takes the rows with which the store has opened. */
  load(rows: Rows): void {
    this.#rows = new Map(rows);
    const row = rows.get(BELONGING);
    this.#rows.delete(BELONGING);
    this.wasUsed = row !== undefined;
    if (row !== undefined) this.#belonging = decodeBelonging(row);
  }

  /** The rows of the node that are stored. */
  get rows(): Rows {
    return this.#rows;
  }

  get belonging(): Belonging {
    return this.#belonging;
  }

  /** The store for a node. */
  readonly forNode: Store = {
    open: async () => this.#rows,
    write: (changes) => this.#write(changes),
    close: async () => {},
  };

  /** Changes the belonging at once, and stores it. In the same step, `rows` replace all rows of the node. */
  keep(belonging: Belonging, rows?: Rows): Promise<void> {
    this.#belonging = belonging;
    const removed = rows === undefined ? [] : [...this.#rows.keys()].map((key) => [key, undefined] as const);
    return this.#write(new Map([...removed, ...(rows ?? []), [BELONGING, encodeBelonging(belonging)]]));
  }

  #write(changes: Changes): Promise<void> {
    this.#written = this.#written.then(async () => {
      if (this.#givenUp !== undefined) throw this.#givenUp;
      await this.#store.write(changes);
      for (const [key, row] of changes) {
        if (row === undefined || key === BELONGING) this.#rows.delete(key);
        else this.#rows.set(key, row);
      }
    });
    return this.#written;
  }

  /** Lets all writes fail that have not begun. */
  giveUp(error: Error): void {
    this.#givenUp = error;
  }

  async close(): Promise<void> {
    await this.#written.catch(() => {}); // Its writer has that error.
    await this.#store.close();
  }
}
