import type { Store } from "../base/store.js";

/**
 * A store for tests, which loses its data when the page or the process ends.
 *
 * A node that has lost its data must not return with the same `id`. So do not use this store with `id` if the nodes
 * restart one by one.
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
