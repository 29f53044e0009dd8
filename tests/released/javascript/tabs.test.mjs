// An open tab of the last release, beside a tab of today's package. See `bundle.mjs`.
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { Browser, bundle, discard, freeze, hide, isHost, read, show, site, write } from "../tabs.mjs";
import { until } from "../tools.mjs";

const program = await bundle(`
  import * as released from "./mixed/released-service.mjs";
  import * as today from "raftbare/service";
  function apply(items, text) {
    if (text === "tea" && items.includes(text)) throw new raftbare.Rejection("tea is listed");
    return [...items, text === "eggs" ? text + (globalThis.suffix ?? "") : text];
  }
  globalThis.start = async ({ age, isEdited }) => {
    globalThis.raftbare = { released, today }[age];
    const edited = (items, text) => [...items, text + "?"];
    globalThis.list = await raftbare.Service.start({ name: "list", machine: { initial: [], apply: isEdited ? edited : apply } });
  };
  globalThis.outcome = (promise) => promise.catch(({ code, detail, message }) => ({ code, detail, message }));`);

/** Opens a host and a guest. The guest has started first, so it takes over only where the test lets it. */
async function open(t, hostAge, guestAge) {
  const browser = await Browser.open(t, { address: await site(t, { program }) });
  const tabs = [];
  for (const age of [guestAge, hostAge]) {
    const tab = await browser.blankTab();
    await tab.evaluate(() => {
      const query = navigator.locks.query.bind(navigator.locks);
      navigator.locks.query = async () => (globalThis.maySteal ? query() : { held: [] });
    });
    tabs.push(await browser.start(tab, { age }));
  }
  const [guest, host] = tabs;
  await host.evaluate(() => navigator.locks.request("raftbare-tabs:list", { steal: true }, () => {}));
  await allowSteal(host); // `isHost` needs to see the locks.
  await until(() => isHost(host));
  await host.evaluate("globalThis.maySteal = false");
  for (const tab of tabs) await read(tab);
  return [host, guest];
}

const allowSteal = (tab) => tab.evaluate("globalThis.maySteal = true");
const isReady = (tab) =>
  until(() => tab.evaluate(() => list.status.condition === "ready" && list.pending.length === 0));

/** Lets a tab write 0, 1, 2 and so on. Returns a function that ends this, and returns the commands. */
async function keepWriting(tab) {
  await tab.evaluate(async () => {
    await list.write(0);
    globalThis.writing = (async () => {
      const written = [0];
      while (!globalThis.isEnough) await list.write(written.push(written.length) - 1);
      return written;
    })();
  });
  return () => tab.evaluate("globalThis.isEnough = true; writing");
}

test("a later tab takes over from a released tab for its write, and the released tab continues", async (t) => {
  const browser = await Browser.open(t, { address: await site(t, { program }) });
  const old = await browser.tab({ age: "released" });
  await hide(old);
  await write(old, "milk");
  const later = await browser.blankTab();
  await later.evaluate("globalThis.suffix = '!'");
  await write(await browser.start(later, { age: "today" }), "eggs");
  await until(() => isHost(later));
  assert.deepEqual(await read(later), ["milk", "eggs!"]);
  await later.close();
  assert.deepEqual(await write(old, "rice"), ["milk", "eggs!", "rice"]);
});

test("a released tab stores what a later tab writes in `pagehide`", { timeout: 120_000 }, async (t) => {
  const browser = await Browser.open(t, { address: await site(t, { program }) });
  const old = await browser.tab({ age: "released" });
  const later = await browser.tab({ age: "today" });
  await later.evaluate(() => addEventListener("pagehide", () => list.write("draft")));
  await later.reload();
  await show([old], "draft");
});

test("a tab takes the node back from a released page with other code", { timeout: 120_000 }, async (t) => {
  const browser = await Browser.open(t, { address: await site(t, { program }) });
  const edited = await browser.tab({ age: "today", isEdited: true });
  await hide(await browser.tab({ age: "released" }));
  await write(edited, "milk");
  await until(() => isHost(edited));
  assert.deepEqual(await read(edited), ["milk?"]);
});

for (const [first, second] of [
  ["released", "today"],
  ["today", "released"],
]) {
  describe(`host: ${first}, guest: ${second}`, { concurrency: 2, timeout: 120_000 }, () => {
    test("both tabs write and read", async (t) => {
      const [host, guest] = await open(t, first, second);
      assert.deepEqual(await write(host, "milk"), ["milk"]);
      await show([guest], "milk");
      assert.deepEqual(await write(guest, "eggs"), ["milk", "eggs"]);
      for (const tab of [host, guest]) {
        assert.deepEqual(await read(tab), ["milk", "eggs"]);
        await isReady(tab);
      }
    });

    test("a guest that returns from the back-forward cache continues", async (t) => {
      const [host, guest] = await open(t, first, second);
      await write(host, "milk");
      await show([guest], "milk");
      await guest.evaluate(() => dispatchEvent(new PageTransitionEvent("pageshow", { persisted: true })));
      await isReady(guest);
      assert.deepEqual(await write(guest, "eggs"), ["milk", "eggs"]);
    });

    test("the guest gets a rejection, and its deletion stops the host", async (t) => {
      const [host, guest] = await open(t, first, second);
      await write(host, "tea");
      const { detail, message } = await write(guest, "tea");
      assert.deepEqual([detail, message], ["rejected", "tea is listed"]);
      await guest.evaluate(() => raftbare.Service.delete("list"));
      await until(() => host.evaluate(() => list.status.condition === "stopped"));
      assert.equal((await write(host, "milk")).detail, "deleted");
    });

    for (const [name, interrupt] of [
      ["closed", (tab) => tab.close()],
      ["discarded", discard],
      ["frozen", freeze],
    ]) {
      test(`no command is lost or doubled when the host is ${name} amid writes`, async (t) => {
        const [host, guest] = await open(t, first, second);
        const end = await keepWriting(guest);
        const wake = await interrupt(host);
        await allowSteal(guest);
        await until(() => isHost(guest));
        const written = await end();
        assert.deepEqual(await read(guest), written);
        await isReady(guest);
        if (wake === undefined) return;
        await wake();
        await allowSteal(host);
        assert.deepEqual(await write(host, "milk"), [...written, "milk"]);
        await guest.close();
        assert.deepEqual(await write(host, "eggs"), [...written, "milk", "eggs"]);
      });
    }
  });
}
