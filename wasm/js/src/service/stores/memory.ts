import type { Store } from "../store.js";

/**
 * A store that forgets everything when the page or the program ends, for tests.
 *
 * A node with `id` that has lost its data must not come back with its number. So do not use this for such a cluster if its
 * nodes restart one by one.
 */
export function memory(): Store {
  const rows = new Map<number, Uint8Array>();
  let isOpen = false;
  return {
    async open() {
      if (isOpen) throw new Error("this store is in use: give each node a store of its own");
      isOpen = true;
      return new Map(rows);
    },
    async write(changes) {
      for (const [key, row] of changes) {
        if (row === undefined) rows.delete(key);
        else rows.set(key, row);
      }
    },
    async close() {
      isOpen = false;
    },
  };
}
