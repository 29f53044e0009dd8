// Tabs heal after lost messages and lost storage, and do not claim to be ready meanwhile.
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { TIMEOUT } from "./browser.mjs";
import { Browser, hide, lastHosts, read, show, write } from "./tabs.mjs";
import { until } from "./tools.mjs";

const reach = (tab, condition) => until(async () => (await tab.evaluate(() => list.status.condition)) === condition);

/**
 * Opens a tab whose `apply` rejects duplicates, and which drops each message of its own for which `drops(message)` holds.
 * Unless it `steals`, a takeover cannot hide that a connection stays broken.
 */
async function lossyTab(browser, steals = false) {
  const tab = await browser.blankTab();
  await tab.evaluate((maySteal) => {
    const { postMessage } = BroadcastChannel.prototype;
    globalThis.dropped = 0;
    BroadcastChannel.prototype.postMessage = function (message) {
      if (globalThis.drops?.(message, this.name)) globalThis.dropped += 1;
      else postMessage.call(this, message);
    };
    if (!maySteal) navigator.locks.query = async () => ({ held: [] });
    machine.apply = (items, text) => {
      if (items.includes(text)) throw new Rejection("taken");
      return [...items, text];
    };
  }, steals);
  return browser.start(tab);
}

async function pair(t) {
  const browser = await Browser.open(t);
  return lastHosts(await lossyTab(browser), await lossyTab(browser));
}

const drop = (tab, ...all) =>
  tab.evaluate((types) => {
    globalThis.drops = ({ type }) => types.includes(type);
  }, all);

/** In a page, drops any message by chance, and books 12 seats. Returns the seats that it got. */
async function bookAmidLosses(seed) {
  let random = seed;
  globalThis.drops = () => {
    random = (Math.imul(random, 1_664_525) + 1_013_904_223) >>> 0;
    return random / 2 ** 32 < 0.25;
  };
  const book = (seat) =>
    list.write(seat).then(
      () => [seat],
      (error) => (error instanceof Rejection ? [] : Promise.reject(error)),
    );
  const won = [];
  for (let at = 0; at < 6; at += 1) won.push(await Promise.all([book(`shared ${at}`), book(`${seed} ${at}`)]));
  return won.flat(2);
}

describe("healing", { concurrency: 3, timeout: 3 * TIMEOUT }, () => {
  for (const seed of [1, 2, 3]) {
    test(`with a quarter of all messages lost, each write ends once and in order (seed ${seed})`, async (t) => {
      const browser = await Browser.open(t);
      const tabs = [];
      for (let at = 0; at < 3; at += 1) tabs.push(await lossyTab(browser, seed === 3));
      if (seed !== 3) await lastHosts(...tabs);
      const won = await Promise.all(tabs.map((tab, at) => tab.evaluate(bookAmidLosses, 1_000 * seed + at)));
      const items = await read(tabs[0]);
      assert.equal(items.length, 24);
      assert.deepEqual(won.flat().sort(), items.toSorted());
      for (const own of won)
        assert.deepEqual(
          items.filter((item) => own.includes(item)),
          own,
        );
      await show(tabs, ...items);
      for (const tab of tabs) await drop(tab);
      // A takeover can lose an acknowledgment, and then shows that rejection once more.
      const left = (tab) => tab.evaluate(() => list.pending.map(({ status }) => status));
      for (const tab of tabs) await until(async () => (await left(tab)).every((it) => seed === 3 && it === "refused"));
      assert.ok(await tabs[0].evaluate(() => dropped > 0));
    });
  }

  test("a write does not overtake an earlier write whose message was lost", async (t) => {
    const [, guest] = await pair(t);
    const items = await guest.evaluate(async () => {
      const lost = new Promise((resolve) => {
        globalThis.drops = ({ requests }) => {
          if (dropped > 0 || !requests?.some(({ type }) => type === "write")) return false;
          resolve();
          return true;
        };
      });
      const first = list.write("milk");
      await lost;
      return Promise.all([first, list.write("eggs")]);
    });
    assert.deepEqual(items, [["milk"], ["milk", "eggs"]]);
  });

  test("a late frame of an earlier connection does not make a tab ready", async (t) => {
    const [host, guest] = await pair(t);
    await host.evaluate(() => {
      globalThis.withheld = [];
      globalThis.drops = (message, channel) => message.type === "frame" && withheld.push({ message, channel });
    });
    await write(host, "milk");
    await until(() => host.evaluate(() => withheld.length > 1)); // Only a new connection gets a second frame.
    const condition = await guest.evaluate(
      ({ message, channel }) =>
        new Promise((resolve) => {
          // Channels get a message in the order of their creation, so the service has handled this one.
          new BroadcastChannel(channel).onmessage = ({ data }) =>
            data.type === "frame" && resolve(list.status.condition);
          new BroadcastChannel(channel).postMessage(message);
        }),
      await host.evaluate(() => withheld[0]),
    );
    assert.equal(condition, "joining");
  });

  for (const types of [["frame"], ["frame", "here"]]) {
    test(`an idle, hidden tab that gets no ${types.join(" or ")} is not ready until it has caught up`, async (t) => {
      const [host, guest] = await pair(t);
      await hide(guest);
      await drop(host, ...types);
      await write(host, "milk");
      await reach(guest, "joining");
      await drop(host);
      await reach(guest, "ready");
      assert.deepEqual(await guest.evaluate(() => list.state), ["milk"]);
    });
  }

  test("a tab that returns from the back-forward cache is not ready until it has checked", async (t) => {
    for (const tab of await pair(t)) {
      const condition = await tab.evaluate(() => {
        dispatchEvent(new PageTransitionEvent("pageshow", { persisted: true }));
        return list.status.condition;
      });
      assert.equal(condition, "joining");
      await reach(tab, "ready");
    }
  });

  test("a host that returns from the back-forward cache is not ready before its store has responded", async (t) => {
    const host = await lossyTab(await Browser.open(t));
    const condition = await host.evaluate(
      () =>
        new Promise((resolve) => {
          indexedDB.open("raftbare-tabs:list").onsuccess = ({ target }) => {
            // This transaction blocks the host's read of the epoch.
            const fence = target.result.transaction("fence", "readwrite").objectStore("fence");
            dispatchEvent(new PageTransitionEvent("pageshow", { persisted: true }));
            fence.count().onsuccess = () => resolve(list.status.condition);
          };
        }),
    );
    assert.equal(condition, "joining");
    await reach(host, "ready");
  });

  test("a guest that returns from the back-forward cache catches up without waiting for a ping", async (t) => {
    const [host, guest] = await pair(t);
    await drop(guest, "ping");
    await drop(host, "frame");
    await write(host, "milk");
    await until(() => host.evaluate(() => dropped > 0));
    await drop(host);
    await guest.evaluate(() => dispatchEvent(new PageTransitionEvent("pageshow", { persisted: true })));
    await show([guest], "milk");
  });

  test("a rejection whose response was lost survives `discard` and a takeover", async (t) => {
    const [host, guest] = await pair(t);
    await write(guest, "milk");
    await drop(host, "frame");
    await guest.evaluate(() => {
      globalThis.second = outcome(list.write("milk"));
      globalThis.drops = ({ type }) => type === "ping"; // So the guest does not resubmit early.
    });
    await until(() => host.evaluate(() => list.pending[0]?.status === "refused"));
    assert.ok(await host.evaluate(() => list.discard(list.pending[0].id)));
    await guest.evaluate(() => {
      list.subscribe(() => {
        globalThis.wasResent ||= list.pending.some(({ status }) => status === "waiting");
      });
    });
    await host.close();
    assert.deepEqual(await guest.evaluate(() => second), { code: "invalid", detail: "rejected", message: "taken" });
    assert.equal(await guest.evaluate(() => wasResent), false);
  });

  test("a tab stops even if the browser ignores the abort of its lock request", async (t) => {
    const browser = await Browser.open(t);
    await browser.tab({ version: 2 });
    const old = await browser.blankTab();
    const error = await old.evaluate(() => {
      navigator.locks.request = () => new Promise(() => {});
      return outcome(start());
    });
    assert.equal(error.detail, "outdated");
  });

  // Tabs of the releases up to 0.1.7 send these messages, and stop as outdated at a higher format.
  const options = { startedAt: 0, page: 0, applyId: 0, applySource: "" };
  for (const [address, message] of [
    ["all", { type: "hello" }],
    ["all", { type: "here", epoch: Number.MAX_SAFE_INTEGER, options }],
    ["host", { type: "requests", epoch: 1, requests: [] }],
  ]) {
    test(`a tab whose \`${message.type}\` is incomplete is told that it is outdated, and the others continue`, async (t) => {
      const [host, guest] = await pair(t);
      const response = await guest.evaluate(
        ([to, sent]) =>
          new Promise((resolve) => {
            globalThis.inbox = new BroadcastChannel("raftbare-tabs:list:old");
            inbox.onmessage = ({ data }) => resolve(data);
            new BroadcastChannel(`raftbare-tabs:list:${to}`).postMessage({
              ...sent,
              format: 1,
              version: 1,
              from: "old",
            });
          }),
        [address, message],
      );
      assert.deepEqual([response.type, response.version, response.format], ["hello", 1, 2]);
      await write(host, "milk");
      assert.deepEqual(await write(guest, "eggs"), ["milk", "eggs"]);
    });
  }

  test("a tab reopens lost storage, and asks for a reload if that fails", async (t) => {
    const browser = await Browser.open(t);
    const tab = await browser.tab();
    const lose = (count) =>
      tab.evaluate((failures) => {
        const { transaction } = IDBDatabase.prototype;
        let left = failures;
        IDBDatabase.prototype.transaction = function (...all) {
          left -= 1;
          if (left >= 0) throw new DOMException("Connection to Indexed Database server lost", "UnknownError");
          return transaction.apply(this, all);
        };
      }, count);
    await lose(3);
    assert.deepEqual(await write(tab, "milk"), ["milk"]);
    await lose(1_000);
    assert.equal((await write(tab, "eggs")).detail, "storage-lost");
    assert.deepEqual(await read(await browser.reload(tab)), ["milk"]);
  });
});
