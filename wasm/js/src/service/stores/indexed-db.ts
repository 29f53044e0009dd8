import { text } from "../../check.js";
import { ROWS, commit, openDatabase, putRows, readRows } from "./database.js";
import { ServiceError } from "../error.js";
import type { Store } from "../store.js";

const LOOK_MS = 1_000;
/** Number of looks at the holder of a lock before it is blamed. After a reload, the old page can have it for a moment. */
const LOOKS = 3;

/**
 * Keeps the data of a node in the browser, under a name of its own: `` indexedDb(`list-${id}`) ``.
 *
 * Only one tab at a time can use a name. If you duplicate a tab, the second one gets an error, and the first one goes on.
 */
export function indexedDb(name: string): Store {
  const fullName = `raftbare:${text(name, "name")}`;
  let database: IDBDatabase | undefined;
  let unlock = (): void => {};
  return {
    async open() {
      unlock = await lock(fullName, name);
      try {
        database = await openDatabase(fullName, [ROWS]);
        return await readRows(database);
      } catch (error) {
        await this.close();
        throw error;
      }
    },
    async write(changes) {
      if (database === undefined) throw new Error(`the store "${name}" is closed`);
      await commit(database, [ROWS], (transaction) => putRows(transaction, changes));
    },
    async close() {
      database?.close();
      database = undefined;
      unlock();
    },
  };
}

/** Resolves to the function that releases the lock. The browser does so when the tab is closed. */
function lock(fullName: string, name: string): Promise<() => void> {
  if (globalThis.navigator?.locks === undefined) {
    throw new Error("indexedDb() works only in pages from https:// or localhost: others have no Web Locks");
  }
  const request = new AbortController();
  return new Promise((resolve, reject) => {
    let looks = 0;
    const timer = setInterval(async () => {
      // A slow browser shows no holder, or this request as the holder.
      const { held = [], pending = [] } = await navigator.locks.query();
      looks = [held, pending].every((locks) => locks.some((it) => it.name === fullName)) ? looks + 1 : 0;
      if (looks >= LOOKS) request.abort();
    }, LOOK_MS);
    const hold = (): Promise<void> => {
      clearInterval(timer);
      return new Promise((release) => resolve(release));
    };
    navigator.locks.request(fullName, { signal: request.signal }, hold).catch((error: unknown) => {
      clearInterval(timer);
      const advice = "Close that tab, or open this page as another node, with a store of its own";
      const message = `another tab uses the store "${name}". ${advice}`;
      reject(request.signal.aborted ? new ServiceError("stopped", message, undefined, "in-use") : error);
    });
  });
}
