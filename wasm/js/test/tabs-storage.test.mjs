// The store of the tabs: when it is full, and when a released version has written it.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, test } from "node:test";
import { gunzipSync } from "node:zlib";
import { TIMEOUT, needs } from "./browser.mjs";
import { Browser, LONG, freeze, hide, read, show, state, write } from "./tabs.mjs";
import { until } from "./tools.mjs";

const QUOTA = 300_000;

/** Writes a command of about this size, which cannot be compressed much. */
const writeNoise = (tab, bytes) =>
  tab.evaluate((length) => outcome(list.write(Array.from({ length }, Math.random))), bytes / 20);
const reach = (tab, condition) => until(async () => (await tab.evaluate(() => list.status.condition)) === condition);
const codes = ({ code, detail }) => [code, detail];

/** Opens a browser with little room, and a tab that has written "milk". */
async function cramped(t) {
  const browser = await Browser.open(t);
  const tab = await browser.blankTab();
  await browser.setQuota(tab, QUOTA);
  await write(await browser.start(tab), "milk");
  return { browser, tab };
}

/** Opens a tab that never takes over from a slow host. After a takeover, the outcome of its write would be `unknown`. */
async function patientTab(browser) {
  const tab = await browser.blankTab();
  await tab.evaluate(() => {
    navigator.locks.query = async () => ({ held: [] }); // A tab steals only a lock that is held.
  });
  return browser.start(tab);
}

/** Takes all room away. Chromium asks for the quota again only when a write is larger than the room that it remembers. */
async function fill(browser, tab) {
  await browser.setQuota(tab, 1);
  return writeNoise(tab, 2 * QUOTA);
}

/**
 * In a page, makes the log entry or snapshot with this text need more space than its pending command. Chromium only estimates the
 * free space, so no size of a real command is sure to fit once but not twice.
 */
function inflateLogEntry([text, bytes]) {
  const { put } = IDBObjectStore.prototype;
  IDBObjectStore.prototype.put = function (row, key) {
    // Pending commands have lower keys. The probe for free space must be as large as the entry.
    const isProbe = key === "probe" && row instanceof Uint8Array;
    const isEntry = this.name === "rows" && key >= -1 && new TextDecoder().decode(row).includes(text);
    if (isProbe || isEntry) put.call(this, Float64Array.from({ length: bytes / 8 }, Math.random), key);
    return put.call(this, row, key);
  };
}

/** In a page, makes a database from its JSON, in which bytes are arrays. */
function restore({ name, version, tables }) {
  const opening = indexedDB.open(name, version);
  opening.onupgradeneeded = () => {
    for (const [tableName, rows] of Object.entries(tables)) {
      const table = opening.result.createObjectStore(tableName);
      for (const [key, value] of rows) table.put(Array.isArray(value) ? Uint8Array.from(value) : value, key);
    }
  };
  return new Promise((resolve) => {
    opening.onsuccess = () => resolve(opening.result.close());
  });
}

/** Opens a tab with the databases that a release has written. Its service has not started. */
async function releasedTab(t, name) {
  const kept = join(process.env.RAFTBARE_ROOT, "tests/released", name);
  const browser = await Browser.open(t);
  const tab = await browser.blankTab();
  const databases = [JSON.parse(gunzipSync(readFileSync(`${kept}.json.gz`)))].flat();
  for (const database of databases) await tab.evaluate(restore, database);
  return { browser, tab, expected: JSON.parse(readFileSync(`${kept}.txt`, "utf8")) };
}

describe("storage", { concurrency: 3, timeout: 3 * TIMEOUT }, () => {
  test(
    "with full storage, all tabs show the state and refuse changes, and go on when there is room",
    needs("quota"),
    async (t) => {
      const { browser, tab } = await cramped(t);
      const other = await patientTab(browser);
      const error = await fill(browser, other);
      assert.deepEqual(codes(error), ["busy", "storage-full"]);
      assert.match(error.message, /storage of this device is full/);
      await reach(tab, "storage-full");
      assert.match(await tab.evaluate(() => list.status.problems[0]), /Free some space/);
      await other.close();
      assert.deepEqual([await state(await browser.reload(tab)), await read(tab)], [["milk"], ["milk"]]);
      const late = await patientTab(browser);
      assert.deepEqual([await read(late), codes(await write(late, "eggs"))], [["milk"], ["busy", "storage-full"]]);
      await browser.setQuota(tab, 1e9);
      await reach(late, "ready");
      await late.evaluate(() => delete navigator.locks.query);
      assert.deepEqual(await write(late, "rice"), ["milk", "rice"]);
      await show([tab], "milk", "rice");
    },
  );

  test("a later tab's write to a full store is known to be refused", needs("quota"), async (t) => {
    const { browser, tab } = await cramped(t);
    await fill(browser, tab);
    await hide(tab);
    assert.deepEqual(codes(await write(await browser.tab(), "eggs")), ["busy", "storage-full"]);
  });

  test("a command that is too large for the room is refused, and smaller ones follow", {
    ...LONG,
    ...needs("quota"),
  }, async (t) => {
    const { tab } = await cramped(t);
    assert.deepEqual(codes(await writeNoise(tab, 2 * QUOTA)), ["busy", "storage-full"]);
    await reach(tab, "ready");
    assert.deepEqual(await write(tab, "eggs"), ["milk", "eggs"]);
  });

  test(
    "a command that is stored, but does not fit into the log, is applied once when there is room",
    needs("quota"),
    async (t) => {
      const { browser, tab } = await cramped(t);
      await tab.evaluate(inflateLogEntry, ["rice", 2 * QUOTA]);
      assert.deepEqual(codes(await write(tab, "rice")), ["timed-out", "pending"]);
      assert.deepEqual(await tab.evaluate(() => [list.state, list.pending.length]), [["milk"], 1]);
      await browser.setQuota(tab, 1e9);
      await reach(tab, "ready");
      assert.deepEqual(await write(tab, "eggs"), ["milk", "rice", "eggs"]);
      assert.deepEqual(await tab.evaluate(() => list.pending), []);
    },
  );

  test("a command that a frozen tab can still store is not reported as refused", {
    ...LONG,
    ...needs("quota", "freeze"),
  }, async (t) => {
    const { browser, tab } = await cramped(t);
    const other = await browser.tab();
    await fill(browser, tab);
    await hide(other); // So it takes over only after its call.
    await freeze(tab);
    assert.deepEqual(codes(await write(other, "eggs")), ["timed-out", "unknown"]);
    assert.deepEqual(codes(await write(other, "rice")), ["busy", "storage-full"]);
  });

  test("the store of version 0.1.4 opens, and each of its pending commands is applied once", async (t) => {
    const { browser, tab, expected } = await releasedTab(t, "0.1.4/npm/tabs");
    await tab.evaluate(() => {
      machine.apply = (items, text) => [...items, text].slice(-9);
    });
    await show([await browser.start(tab)], ...expected.state);
    assert.deepEqual(
      await tab.evaluate(() => list.pending.map(({ command, status }) => [command, status])),
      expected.pending,
    );
    assert.deepEqual(await write(tab, "one more"), [...expected.state.slice(1), "one more"]);
  });

  test("a snapshot of version 0.1.5 has the rejection for a client's retry", async (t) => {
    const { browser, tab, expected } = await releasedTab(t, "0.1.5/npm/rejections");
    // This `apply` rejects nothing, so the rejection can only come from the snapshot.
    await tab.evaluate(() => {
      machine.apply = (items, text) => [...items, text].slice(-9);
    });
    assert.deepEqual(await read(await browser.start(tab)), expected.state);
    const retry = await tab.evaluate(() =>
      outcome(list.writeForClient("milk", { session: 7, number: 2, openFrom: 1 })),
    );
    assert.deepEqual([retry.detail, retry.message], ["rejected", expected.rejection]);
    assert.deepEqual(await write(tab, "one more"), [...expected.state.slice(1), "one more"]);
  });

  test("a command that version 0.1.8 has held back is applied once", async (t) => {
    const { browser, tab, expected } = await releasedTab(t, "0.1.8/npm/held");
    await show([await browser.start(tab)], ...expected.state, ...expected.held);
    assert.deepEqual(await write(await browser.reload(tab), "rice"), [...expected.state, ...expected.held, "rice"]);
  });

  test("a command that version 0.1.8 has held back is known to be unsent, so it can be refused", async (t) => {
    const { browser, tab, expected } = await releasedTab(t, "0.1.8/npm/held");
    await tab.evaluate(() => {
      machine.needsVersion = () => {
        throw new Error("this command no longer exists");
      };
    });
    assert.deepEqual(await read(await browser.start(tab)), expected.state);
    const status = () => tab.evaluate(() => list.pending[0].status);
    await until(async () => (await status()) !== "waiting");
    assert.equal(await status(), "refused");
  });

  test("a state that version 0.1.5 has deleted does not return from its former store", async (t) => {
    const { browser, tab, expected } = await releasedTab(t, "0.1.5/npm/deleted");
    assert.deepEqual(await read(await browser.start(tab)), expected.state);
    assert.deepEqual(await write(tab, "one more"), ["one more"]);
  });
});
