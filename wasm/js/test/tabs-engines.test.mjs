// Tabs, where the engines differ: the back/forward cache, blocked cookies, a lost storage process, and fencing.
import assert from "node:assert/strict";
import test from "node:test";
import { ENGINE, TIMEOUT, needs } from "./browser.mjs";
import { Browser, lastHosts, show, write } from "./tabs.mjs";
import { until } from "./tools.mjs";

const timeout = 3 * TIMEOUT;

for (const role of ["guest", "host"]) {
  test(`a ${role} that returns by the Back button catches up, and can write`, { timeout }, async (t) => {
    const browser = await Browser.open(t);
    const tabs = await lastHosts(await browser.tab(), await browser.tab());
    const [leaving, staying] = role === "host" ? tabs : tabs.toReversed();
    await write(leaving, "milk");
    await leaving.goto(`${leaving.url()}?elsewhere`);
    await write(staying, "eggs");
    await leaving.goBack({ waitUntil: "commit" });
    // A page from the cache has no `load` event. An evaluation can fail during the navigation.
    await until(() => leaving.evaluate(() => location.search === "" && "start" in globalThis).catch(() => false));
    const isRestored = await leaving.evaluate(() => "list" in globalThis);
    if (ENGINE === "webkit" && role === "guest") assert.ok(isRestored, "the page comes from the back/forward cache");
    if (!isRestored) await browser.start(leaving);
    await show(tabs, "milk", "eggs");
    assert.deepEqual(await write(leaving, "rice"), ["milk", "eggs", "rice"]);
    await show(tabs, "milk", "eggs", "rice");
  });
}

test("with blocked cookies, the error says what to allow", { timeout, ...needs("preferences") }, async (t) => {
  const browser = await Browser.open(t, { device: { preferences: { "network.cookie.cookieBehavior": 2 } } });
  const error = await (await browser.blankTab()).evaluate(() => outcome(start()));
  assert.equal(error.detail, "storage-forbidden", error.message);
  assert.match(error.message, /Allow cookies and site data/);
});

test("after the storage process is killed, tabs ask for a reload and keep their data", {
  timeout,
  ...needs("storage-process"),
}, async (t) => {
  const browser = await Browser.open(t);
  const tabs = await lastHosts(await browser.tab(), await browser.tab());
  await write(tabs[1], "milk");
  browser.context.killStorageProcess();
  // WebKit never reconnects a page that has used IndexedDB.
  assert.equal((await write(tabs[0], "eggs")).detail, "storage-lost");
  await browser.reload(tabs[0]);
  assert.deepEqual(await write(tabs[0], "rice"), ["milk", "rice"]);
  const other = await write(tabs[1], "tea");
  if (other.detail !== "storage-lost") assert.deepEqual(other, ["milk", "rice", "tea"]);
});

test("the store itself refuses each write of an earlier holder", { timeout }, async (t) => {
  const tab = await (await Browser.open(t)).blankTab();
  assert.deepEqual(
    await tab.evaluate(async () => {
      const { FencedStore } = await import("/node_modules/raftbare/dist/service/tabs/fenced-store.js");
      const lost = [];
      const stores = [0, 1, 2].map((at) => new FencedStore("fenced", 0, () => lost.push(at)));
      const put = (at, key) => stores[at].write(new Map([[key, new Uint8Array(1)]])).catch(() => {});
      await stores[0].open();
      await put(0, 1);
      await stores[1].open();
      await Promise.all([put(0, 2), put(1, 3)]);
      return { keys: [...(await stores[2].open()).keys()], lost };
    }),
    { keys: [1, 3], lost: [0] },
  );
});
