import { ServiceError } from "../base/error.js";
import { DATABASE_PREFIX, indexedDb } from "../storage/indexed-db.js";
import type { Store } from "../base/store.js";

/** Returns the stores `indexedDb("list")`, `indexedDb("list-1")` and so on among these databases, for the name `list`. */
export function findFormerStores(name: string, databases: readonly IDBDatabaseInfo[]): Store[] {
  const prefix = DATABASE_PREFIX + name;
  const names = databases.map((database) => database.name ?? "");
  const suffixes = names.filter((it) => it.startsWith(prefix)).map((it) => it.slice(prefix.length));
  return suffixes
    .filter((suffix) => /^(-\d+)?$/.test(suffix))
    .map((suffix) => withInUseAdvice(indexedDb(name + suffix)));
}

function withInUseAdvice(store: Store): Store {
  const open = (): ReturnType<Store["open"]> =>
    store.open().catch((error: unknown) => {
      if (!(error instanceof ServiceError && error.detail === "in-use")) throw error;
      const message = "An older version of this page is open in another tab. Close that tab, then reload this one.";
      throw new ServiceError("stopped", message, error, "in-use");
    });
  return { ...store, open };
}
