// IndexedDB with promises.
import type { Changes } from "../base/items.js";

/** The table with the rows of a store. */
export const ROWS = "rows";

/** Opens a database. A new one gets these tables. */
export function openDatabase(name: string, tables: readonly string[]): Promise<IDBDatabase> {
  const opening = indexedDB.open(name);
  opening.onupgradeneeded = () => tables.forEach((table) => opening.result.createObjectStore(table));
  return result(opening);
}

export function result<T>(request: IDBRequest<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}

export async function readRows(database: IDBDatabase): Promise<Map<number, Uint8Array>> {
  const table = database.transaction(ROWS).objectStore(ROWS);
  const requests = [result(table.getAllKeys()), result<Uint8Array[]>(table.getAll())] as const;
  table.transaction.commit();
  const [keys, rows] = await Promise.all(requests);
  return new Map(rows.map((row, at) => [Number(keys[at]), row]));
}

export function putRows(transaction: IDBTransaction, changes: Changes): void {
  const table = transaction.objectStore(ROWS);
  for (const [key, row] of changes) {
    if (row === undefined) table.delete(key);
    else table.put(row, key);
  }
}

/** Runs the requests of `fill` in one transaction. Resolves when the changes would survive a power failure. */
export function commit(
  database: IDBDatabase,
  tables: readonly string[],
  fill: (transaction: IDBTransaction) => void,
): Promise<void> {
  return new Promise((resolve, reject) => {
    const transaction = database.transaction(tables, "readwrite", { durability: "strict" });
    // Wait for `complete`: a transaction can still fail after its requests have succeeded.
    transaction.oncomplete = () => resolve();
    transaction.onabort = () =>
      reject(transaction.error ?? new Error(`the browser has closed the store "${database.name}"`));
    fill(transaction);
  });
}
