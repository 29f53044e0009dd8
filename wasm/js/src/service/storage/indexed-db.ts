import { text } from "../../check.js";
import { ROWS, commit, openDatabase, putRows, readRows } from "./database.js";
import { ServiceError } from "../base/error.js";
import type { Store } from "../base/store.js";

export const DATABASE_PREFIX = "raftbare:";
const LOCK_POLL_MS = 1_000;
/**
 * How many polls must find the lock held before opening fails. After a reload, the old page can hold it for a moment.
 */
const LOCK_POLLS = 3;

/**
 * Keeps the data of a node in the browser, under a name of its own: `` indexedDb(`list-${id}`) ``.
 *
 * Only one tab at a time can use a name. If you duplicate a tab, the second tab gets an error, and the first tab keeps
 * running. A page in the back-forward cache releases the store, and its node restarts when the page returns.
 *
 * A browser can delete the store, and Safari does so after seven days without a visit. The cluster then refuses the
 * node.
 *
 * The data is in the object store `rows`. Transactions use `durability: "strict"`, which is only a hint to the browser.
 */
export function indexedDb(name: string): Store {
  const fullName = DATABASE_PREFIX + text(name, "name");
  let database: IDBDatabase | undefined;
  let unlock = (): void => {};
  return {
    hasWebLock: true,
    async open() {
      if (globalThis.indexedDB === undefined)
        throw new Error("indexedDb() needs a browser: in Node.js, use folder(path) from raftbare/service/node");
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

/**
 * Takes the Web Lock, and resolves to a function that releases it. The browser also releases it when the tab is closed.
 */
function lock(fullName: string, name: string): Promise<() => void> {
  if (globalThis.navigator?.locks === undefined) {
    throw new Error("indexedDb() works only in pages from https:// or localhost: others have no Web Locks");
  }
  const request = new AbortController();
  return new Promise((resolve, reject) => {
    let polls = 0;
    const timer = setInterval(async () => {
      // A slow browser shows no holder, or this request as the holder.
      const { held = [], pending = [] } = await navigator.locks.query();
      polls = [held, pending].every((locks) => locks.some((it) => it.name === fullName)) ? polls + 1 : 0;
      if (polls >= LOCK_POLLS) request.abort();
    }, LOCK_POLL_MS);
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
