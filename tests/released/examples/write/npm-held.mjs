// Writes the IndexedDB database of a tab that holds back the command of a later tab. Run it like `npm.mjs`, with the
// environment of the package's tests in a browser.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { gzipSync } from "node:zlib";
import { Browser, hide, state, write } from "./tabs.mjs";
import { until } from "./tools.mjs";

/** In a page, returns its only database as JSON, in which bytes are arrays. */
async function dump() {
  const result = (request) =>
    new Promise((resolve) => {
      request.onsuccess = () => resolve(request.result);
    });
  const plain = (value) => (value instanceof Uint8Array ? [...value] : value);
  const [{ name, version }] = await indexedDB.databases();
  const database = await result(indexedDB.open(name));
  const transaction = database.transaction(database.objectStoreNames);
  const tables = {};
  for (const tableName of database.objectStoreNames) {
    const table = transaction.objectStore(tableName);
    const [keys, values] = await Promise.all([table.getAllKeys(), table.getAll()].map(result));
    tables[tableName] = keys.map((key, at) => [key, plain(values[at])]);
  }
  return JSON.stringify({ name, version, tables });
}

test("a held command", async (t) => {
  const browser = await Browser.open(t);
  const host = await browser.tab();
  await write(host, "milk");
  await hide(host);
  const later = await browser.tab();
  await later.evaluate(() => {
    // This tab never takes the node.
    navigator.locks.query = async () => ({ held: [] });
    void outcome(list.write("eggs"));
  });
  const pending = () => host.evaluate(() => list.pending.map(({ command }) => command));
  await until(async () => (await pending()).includes("eggs"));
  const to = join(process.argv[2], "held");
  writeFileSync(`${to}.json.gz`, gzipSync(await host.evaluate(dump)));
  writeFileSync(`${to}.txt`, `${JSON.stringify({ state: await state(host), held: await pending() })}\n`);
});
