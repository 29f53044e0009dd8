// The stores of nodes with `firstNodes`, from which a service with a name copies its state at its first start.
import { ServiceError } from "../error.js";
import { IDENTITY_KEY } from "../members/cluster-identity.js";
import { DATABASE_PREFIX, indexedDb } from "../stores/indexed-db.js";
import type { Store } from "../store.js";

/** Returns the stores `indexedDb("list")`, `indexedDb("list-1")` and so on among these databases, for the name `list`. */
export function findFormerStores(name: string, databases: readonly IDBDatabaseInfo[]): Store[] {
  const prefix = DATABASE_PREFIX + name;
  const names = databases.map((database) => database.name ?? "");
  const suffixes = names.filter((it) => it.startsWith(prefix)).map((it) => it.slice(prefix.length));
  return suffixes.filter((suffix) => /^(-\d+)?$/.test(suffix)).map((suffix) => formerStore(name + suffix));
}

/** Returns the names of those stores that are in IndexedDB. */
export function namesOf(stores: readonly Store[]): string[] {
  return stores.flatMap(({ indexedDbName }) => indexedDbName ?? []);
}

/** Deletes all rows of these stores. Rejects if an old page has one of them open. */
export async function eraseFormerStores(names: readonly string[]): Promise<void> {
  const erase = async (store: Store): Promise<void> => {
    const rows = await store.open();
    try {
      // A store with that row has become the store of another service.
      if (!rows.has(IDENTITY_KEY)) await store.write(new Map([...rows.keys()].map((key) => [key, undefined])));
    } finally {
      await store.close();
    }
  };
  await Promise.all(names.map(formerStore).map(erase));
}

function formerStore(name: string): Store {
  const store = indexedDb(name);
  const open = (): ReturnType<Store["open"]> =>
    store.open().catch((error: unknown) => {
      if (!(error instanceof ServiceError && error.detail === "in-use")) throw error;
      const message = "An older version of this page is open in another tab. Close that tab, then reload this one.";
      throw new ServiceError("stopped", message, error, "in-use");
    });
  return { ...store, open };
}
