// Finds and empties the stores of nodes with `firstNodes` from which a service has copied its state.
import { BACKUP_KEY } from "../storage/backup.js";
import { ServiceError } from "../base/error.js";
import { inspect } from "../members/bootstrap.js";
import { IDENTITY_KEY } from "../members/cluster-identity.js";
import { isNodeKey } from "../members/split-store.js";
import { openDatabase, readRows } from "../storage/database.js";
import { DATABASE_PREFIX, indexedDb } from "../storage/indexed-db.js";

/** With this version, the engine reads the data of any application. */
const ANY_VERSION = 2 ** 32 - 1;
const IN_USE =
  "An older version of this page still uses the data, so it was not deleted. Close that page, then try again.";

async function read(name: string): Promise<ReadonlyMap<number, Uint8Array>> {
  const database = await openDatabase(name, []);
  return readRows(database).finally(() => database.close());
}

/** Returns the ID of the static cluster that has begun the log in these rows, or 0. A migration keeps that ID. */
async function originOf(rows: ReadonlyMap<number, Uint8Array>): Promise<number> {
  const nodeRows = [...rows].filter(([key]) => isNodeKey(key) && key !== IDENTITY_KEY && key !== BACKUP_KEY);
  return (await inspect(new Map(nodeRows), ANY_VERSION)).cluster;
}

async function erase(name: string): Promise<void> {
  const store = indexedDb(name.slice(DATABASE_PREFIX.length));
  const rows = await store.open().catch((error: unknown) => {
    const isInUse = error instanceof ServiceError && error.detail === "in-use";
    throw isInUse ? new ServiceError("stopped", IN_USE, error, "in-use") : error;
  });
  await store.write(new Map([...rows.keys()].map((key) => [key, undefined]))).finally(() => store.close());
}

/**
 * Empties the stores of the static cluster whose log this database has. Their names prove nothing: an application can
 * have other clusters with similar names. A store that cannot be read stays.
 */
export async function eraseMigratedStores(database: string): Promise<void> {
  const names = (await indexedDB.databases()).map(({ name = "" }) => name);
  const others = names.filter((name) => name.startsWith(DATABASE_PREFIX));
  if (others.length === 0 || !names.includes(database)) return;
  const origin = await read(database)
    .then(originOf)
    .catch(() => 0);
  if (origin === 0) return;
  // A store with an identity belongs to another service with a name.
  const isMigrated = async (rows: ReadonlyMap<number, Uint8Array>): Promise<boolean> =>
    !rows.has(IDENTITY_KEY) && (await originOf(rows)) === origin;
  for (const name of others) {
    if (
      await read(name)
        .then(isMigrated)
        .catch(() => false)
    )
      await erase(name);
  }
}
