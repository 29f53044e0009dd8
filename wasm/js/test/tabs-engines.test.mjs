// Tabs, where the engines differ: the back/forward cache, blocked cookies, and a lost storage process.
import assert from "node:assert/strict";
import test from "node:test";
import { ENGINE, TIMEOUT, needs } from "./chromium.mjs";
import { Browser, show, write } from "./tabs.mjs";
import { until } from "./tools.mjs";

for (const role of ["guest", "host"]) {
  test(`a ${role} that returns by the Back button catches up, and can write`, { timeout: TIMEOUT }, async (t) => {
    const browser = await Browser.open(t);
    const tabs = [await browser.tab(), await browser.tab()];
    const [leaving, staying] = role === "host" ? tabs : tabs.toReversed();
    await write(leaving, "milk");
    await leaving.goto(`${leaving.url()}?elsewhere`);
    await write(staying, "eggs");
    await leaving.goBack({ waitUntil: "commit" });
    // A page from the cache has no `load` event, and an evaluation fails during the navigation.
    await until(() => leaving.evaluate(() => location.search === "" && "start" in globalThis).catch(() => false));
    const isRestored = await leaving.evaluate(() => "list" in globalThis);
    if (ENGINE === "webkit" && role === "guest") assert.ok(isRestored, "the page comes from the back/forward cache");
    if (!isRestored) await browser.start(leaving);
    console.log(role, isRestored); // DEBUG
    await show(tabs, "milk", "eggs");
    assert.deepEqual(await write(leaving, "rice"), ["milk", "eggs", "rice"]);
    await show(tabs, "milk", "eggs", "rice");
  });
}

test("with blocked cookies, the error says what to allow", { timeout: TIMEOUT, ...needs("preferences") }, async (t) => {
  const browser = await Browser.open(t, { device: { preferences: { "network.cookie.cookieBehavior": 2 } } });
  const error = await (await browser.blankTab()).evaluate(() => outcome(start()));
  assert.equal(error.detail, "storage-forbidden", error.message);
  assert.match(error.message, /Allow cookies and site data/);
});

test("tabs go on after the storage process is killed", { timeout: TIMEOUT, ...needs("storage-process") }, async (t) => {
  const browser = await Browser.open(t);
  const tabs = [await browser.tab(), await browser.tab()];
  await write(tabs[1], "milk");
  browser.context.killStorageProcess();
  assert.deepEqual(await write(tabs[0], "eggs"), ["milk", "eggs"]);
  assert.deepEqual(await write(tabs[1], "rice"), ["milk", "eggs", "rice"]);
  await show(tabs, "milk", "eggs", "rice");
});
