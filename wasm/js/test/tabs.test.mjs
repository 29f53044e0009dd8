// A service with a name: the tabs of one browser are one node, whatever happens to them.
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { TIMEOUT, needs } from "./browser.mjs";
import {
  Browser,
  LONG,
  bundle,
  discard,
  freezableTab,
  freeze,
  hide,
  isHost,
  lastHosts,
  read,
  show,
  site,
  state,
  write,
} from "./tabs.mjs";
import { linkTool, until } from "./tools.mjs";

const numbers = (length) => Array.from({ length }, (_, at) => at);

/** Lets a tab write `NAME-0`, `NAME-1` and so on, one after the other. Returns a function that ends this and lists them. */
async function keepWriting(page, name) {
  await page.evaluate((prefix) => {
    globalThis.writing = (async () => {
      const written = [];
      while (!globalThis.isEnough) {
        written.push(`${prefix}-${written.length}`);
        await list.write(written.at(-1));
      }
      return written;
    })();
  }, name);
  await until(async () => (await state(page)).includes(`${name}-2`));
  return () =>
    page.evaluate(() => {
      globalThis.isEnough = true;
      return writing;
    });
}

const of = (items, name) => items.filter((item) => item.startsWith(name));

describe("tabs", { concurrency: 3, timeout: 3 * TIMEOUT }, () => {
  test("one tab works alone, and has its list at once after a reload", async (t) => {
    const browser = await Browser.open(t);
    const tab = await browser.tab();
    assert.deepEqual(await write(tab, "milk"), ["milk"]);
    await browser.reload(tab);
    assert.deepEqual(await tab.evaluate(() => [list.state, list.pending, list.status.problems]), [["milk"], [], []]);
  });

  test("five tabs that open together are one node, and go on when one after the other closes", async (t) => {
    const browser = await Browser.open(t);
    const tabs = await Promise.all(numbers(5).map(() => browser.tab()));
    const answers = await Promise.all(tabs.map((tab, at) => write(tab, `tab ${at}`)));
    assert.deepEqual(
      answers.map((items) => items.at(-1)),
      numbers(5).map((at) => `tab ${at}`),
    );
    assert.equal(new Set(await Promise.all(tabs.map((tab) => tab.evaluate(() => list.status.id)))).size, 1);
    const items = await read(tabs[0]);
    assert.equal(items.length, 5);
    while (tabs.length > 1) {
      let host;
      await until(async () => {
        host = (await Promise.all(tabs.map(isHost))).indexOf(true);
        return host >= 0;
      });
      await tabs.splice(host, 1)[0].close();
      items.push(`${tabs.length} left`);
      assert.deepEqual(await write(tabs.at(-1), items.at(-1)), items);
      await show(tabs, ...items);
    }
  });

  test("a duplicated tab works, and its state is frozen", needs("popup"), async (t) => {
    const browser = await Browser.open(t);
    const first = await browser.tab();
    const [second] = await Promise.all([first.waitForEvent("popup"), first.evaluate(() => void open(location.href))]);
    await second.waitForLoadState();
    await write(await browser.start(second), { text: "milk" });
    assert.deepEqual(await read(first), [{ text: "milk" }]);
    for (const tab of [first, second]) assert.ok(await tab.evaluate(() => Object.isFrozen(list.state[0])));
  });

  test("a state that is not JSON reaches the other tabs", async (t) => {
    const browser = await Browser.open(t);
    assert.deepEqual(
      await (await browser.blankTab()).evaluate(async () => {
        const apply = (set, name) => new Set(set).add(name);
        const names = { initial: new Set(), apply, save: (set) => [...set], load: (all) => new Set(all) };
        await Service.start({ name: "names", machine: names });
        const answer = await (await Service.start({ name: "names", machine: names })).write("Ada");
        return [answer instanceof Set, ...answer];
      }),
      [true, "Ada"],
    );
  });

  test("a state that `apply` mutates reaches the other tabs", async (t) => {
    const tab = await (await Browser.open(t)).blankTab();
    await tab.evaluate(async () => {
      const apply = (map, key) => map.set(key, (map.get(key) ?? 0) + 1);
      const machine = { initial: new Map(), apply, save: (map) => [...map], load: (all) => new Map(all) };
      const host = await Service.start({ name: "votes", machine });
      globalThis.guest = await Service.start({ name: "votes", machine });
      for (const key of ["yes", "yes", "no"]) await host.write(key);
    });
    await until(() => tab.evaluate(() => guest.state.has("no")));
    assert.equal(await tab.evaluate(() => guest.state.get("yes")), 2);
  });

  test("a later tab brings `rejectOnError`, which rejects an exception, but no stack overflow", async (t) => {
    const tab = await (await Browser.open(t)).blankTab();
    const found = await tab.evaluate(async () => {
      const overflow = () => overflow() + 1;
      function applyTodo(all, verb) {
        if (verb === "overflow") return overflow();
        return verb === "remove" ? [] : [{ done: !all[0].done }];
      }
      const machine = { initial: [{ done: false }], apply: applyTodo };
      const first = await Service.start({ name: "todos", machine });
      const startedAt = Date.now();
      while (Date.now() === startedAt); // Only a later tab takes over.
      const second = await Service.start({ name: "todos", machine: { ...machine, rejectOnError: true } });
      const [, error] = await Promise.all([first.write("remove"), first.write("tick").catch((it) => it)]);
      const overflowed = await second.write("overflow").catch((it) => it);
      return [error.detail, error.cause?.stack.includes("applyTodo"), overflowed.detail ?? null, await second.read()];
    });
    assert.deepEqual(found, ["rejected", true, null, []]);
  });

  test("a hidden tab without timers keeps the node, and serves the visible one", async (t) => {
    const browser = await Browser.open(t);
    const visible = await browser.blankTab();
    await visible.evaluate(() => {
      globalThis.setInterval = () => 0;
    }); // It cannot help itself by taking over.
    const [hidden] = await lastHosts(await browser.start(visible), await browser.tab());
    await hide(hidden);
    await hidden.evaluate(() => {
      globalThis.setTimeout = globalThis.setInterval = () => 0;
    });
    assert.deepEqual(await write(visible, "milk"), ["milk"]);
    await show([hidden], "milk");
  });

  for (const [name, interrupt, options] of [
    ["frozen", freeze, needs("freeze")],
    ["discarded", discard, needs("crash")],
  ]) {
    test(`no command is lost or doubled when the tab with the node is ${name} amid writes`, options, async (t) => {
      const browser = await Browser.open(t);
      const [host, other] = await lastHosts(await browser.tab(), await browser.tab());
      const [endHost, endOther] = [await keepWriting(host, "host"), await keepWriting(other, "other")];
      const wake = await interrupt(host);
      await write(other, "meanwhile");
      await wake?.();
      const ofHost = wake && (await endHost());
      const ofOther = await endOther();
      const items = await read(other);
      assert.deepEqual(of(items, "other"), ofOther);
      assert.deepEqual(of(items, "host"), ofHost ?? of(items, "host").map((_, at) => `host-${at}`));
      assert.deepEqual(await other.evaluate(() => list.pending), []);
    });
  }

  test(
    "a tab that Chromium freezes amid writes loses the node, although it still gets messages",
    needs("devtools"),
    async (t) => {
      const address = await site(t);
      const [host, other] = [await freezableTab(t, address), await freezableTab(t, address)];
      await other.run("start()");
      await host.run("start().then(() => list.write(0))");
      await host.run(`document.onfreeze = () => { globalThis.wasFrozen = true; };
      const writing = (async () => { for (let at = 1; !globalThis.isEnough; at += 1) await list.write(at); })();
      list.read()`);
      await host.setLifecycle("frozen");
      await other.run(`list.write("meanwhile")`);
      await host.setLifecycle("active");
      assert.ok(await host.run("globalThis.isEnough = true; writing.then(() => wasFrozen)"));
      const items = await other.run("list.read()");
      assert.deepEqual(
        items.filter((item) => item !== "meanwhile"),
        numbers(items.length - 1),
      );
    },
  );

  test(
    "a tab that wakes up neither reads nor writes its old state, even if it never hears of the theft",
    needs("freeze"),
    async (t) => {
      const browser = await Browser.open(t);
      const sleeper = await browser.blankTab();
      await sleeper.evaluate(() => {
        const request = navigator.locks.request.bind(navigator.locks);
        navigator.locks.request = (name, options, hold) => {
          let held;
          return request(name, options, () => (held = hold())).catch((error) => held ?? Promise.reject(error));
        };
      });
      await browser.start(sleeper);
      const other = await browser.tab();
      for (const [call, text] of [
        ["read", "milk"],
        ["write", "eggs"],
      ]) {
        await sleeper.evaluate((method) => {
          globalThis.onWake = () => {
            globalThis.answer = list[method]("tea");
          };
        }, call);
        const wake = await freeze(sleeper);
        const items = await write(other, text);
        await other.evaluate(() => list.stop());
        await wake();
        await until(() => sleeper.evaluate(() => globalThis.answer !== undefined));
        const answer = await sleeper.evaluate(() => answer.finally(() => delete globalThis.answer));
        assert.deepEqual(answer, call === "read" ? items : [...items, "tea"]);
        await browser.start(other);
      }
    },
  );

  test("on a phone, only the visible tab runs", needs("freeze"), async (t) => {
    const browser = await Browser.open(t, {
      device: { viewport: { width: 390, height: 844 }, isMobile: true, hasTouch: true },
    });
    const first = await browser.tab();
    await write(first, "milk");
    const wakeFirst = await freeze(first);
    const second = await browser.tab();
    assert.deepEqual(await write(second, "eggs"), ["milk", "eggs"]);
    await freeze(second);
    await wakeFirst();
    await show([first], "milk", "eggs");
    assert.deepEqual(await write(first, "rice"), ["milk", "eggs", "rice"]);
  });

  test("open tabs go on with an empty list when the data is cleared", async (t) => {
    const browser = await Browser.open(t);
    const tabs = [await browser.tab(), await browser.tab()];
    await write(tabs[0], "milk");
    await browser.clearData(tabs[0]);
    await show(tabs);
    assert.deepEqual(await write(tabs[1], "eggs"), ["eggs"]);
    assert.deepEqual(await state(await browser.reload(tabs[0])), ["eggs"]);
  });

  test("a tab goes on when the data is cleared amid writes", async (t) => {
    const browser = await Browser.open(t);
    const tab = await browser.tab();
    for (const round of numbers(3)) {
      await write(tab, round);
      await tab.evaluate(() => {
        const { id } = list.status;
        const unlessForgotten = (error) => error.detail === "unknown" || Promise.reject(error);
        globalThis.writing = (async () => {
          while (list.status.id === id) await list.write("old").catch(unlessForgotten);
        })();
      });
      await browser.clearData(tab);
      await tab.evaluate(() => writing);
    }
    assert.equal((await write(tab, "milk")).at(-1), "milk");
  });

  test("a tab goes on when clearing the data leaves `databases()` unsettled, as in Chromium", async (t) => {
    const browser = await Browser.open(t);
    const tab = await browser.blankTab();
    await tab.evaluate(() => {
      indexedDB.databases = () => {
        delete indexedDB.databases;
        return new Promise(() => {});
      };
      void start();
    });
    await until(() => tab.evaluate(() => !Object.hasOwn(indexedDB, "databases")));
    await browser.clearData(tab);
    await until(() => tab.evaluate(() => globalThis.list !== undefined));
    assert.deepEqual(await write(tab, "milk"), ["milk"]);
  });

  test("a tab goes on when the browser aborts the opening of its store", async (t) => {
    const tab = await (await Browser.open(t)).blankTab();
    await tab.evaluate(() => {
      indexedDB.open = (name) => {
        delete indexedDB.open;
        const request = indexedDB.open(name);
        queueMicrotask(() => request.addEventListener("upgradeneeded", () => request.transaction.abort()));
        return request;
      };
      return start();
    });
    assert.deepEqual(await write(tab, "milk"), ["milk"]);
  });

  test("a tab goes on when the browser closes its store during the first read", async (t) => {
    const tab = await (await Browser.open(t)).blankTab();
    await tab.evaluate(() => {
      const { getAll } = IDBObjectStore.prototype;
      IDBObjectStore.prototype.getAll = () => {
        IDBObjectStore.prototype.getAll = getAll;
        throw new DOMException("Backend aborted error", "InvalidStateError");
      };
      return start();
    });
    assert.deepEqual(await write(tab, "milk"), ["milk"]);
  });

  test("a newer program takes over, and older tabs learn that they are outdated", needs("freeze"), async (t) => {
    const browser = await Browser.open(t);
    const old = [await browser.tab(), await browser.tab()];
    await write(old[0], "milk");
    const wake = await freeze(old[0]);
    const newer = await browser.tab({ version: 2 });
    assert.deepEqual(await write(newer, "eggs"), ["milk", "eggs"]);
    await wake();
    for (const tab of old) {
      await until(() => tab.evaluate(() => list.status.isOutdated));
      assert.equal((await write(tab, "late")).detail, "outdated");
    }
    assert.equal((await old[0].evaluate(() => outcome(start()))).detail, "outdated");
    assert.deepEqual(await write(await browser.reload(old[1], { version: 2 }), "rice"), ["milk", "eggs", "rice"]);
  });

  test("tabs show the same state even if their programs differ without a new version", async (t) => {
    const browser = await Browser.open(t);
    const [first, second] = [await browser.tab(), await browser.blankTab()];
    await second.evaluate(() => {
      machine.apply = (items, text) => [...items, text.toUpperCase()];
    });
    const items = await write(await browser.start(second), "milk");
    await show([first, second], ...items);
  });

  test("React's StrictMode starts, stops and starts a service", async (t) => {
    ["react", "react-dom"].forEach(linkTool);
    const program = await bundle(`
      import { Service } from "raftbare/service";
      import { StrictMode, createElement, useEffect, useState, useSyncExternalStore } from "react";
      import { createRoot } from "react-dom/client";
      function Counter({ counter }) {
        const sum = useSyncExternalStore((listener) => counter.subscribe(listener), () => counter.state);
        return createElement("button", { onClick: () => counter.write(1) }, sum);
      }
      function App() {
        const [counter, setCounter] = useState();
        useEffect(() => {
          globalThis.starts = (globalThis.starts ?? 0) + 1;
          let isMounted = true;
          const starting = Service.start({ name: "counter", machine: { initial: 0, apply: (sum, add) => sum + add } });
          starting.then((service) => isMounted && setCounter(service));
          return () => { isMounted = false; starting.then((service) => service.stop()); };
        }, []);
        return counter && createElement(Counter, { counter });
      }
      const root = createRoot(document.body.appendChild(document.createElement("div")));
      root.render(createElement(StrictMode, null, createElement(App)));`);
    const tab = await (await Browser.open(t, { address: await site(t, { program }) })).blankTab();
    for (const sum of [0, 1]) {
      await tab.getByRole("button", { name: `${sum}` }).click();
      await tab.getByRole("button", { name: `${sum + 1}` }).waitFor();
      assert.equal(await tab.evaluate(() => starts), 2);
      await tab.reload();
    }
  });

  test("a browser whose first lock takes three seconds is not an error, with a name or with `indexedDb`", async (t) => {
    const tab = await (await Browser.open(t)).blankTab();
    assert.deepEqual(
      await tab.evaluate(() => {
        const request = navigator.locks.request.bind(navigator.locks);
        const ready = new Promise((resolve) => {
          setTimeout(resolve, 3_200);
        });
        navigator.locks.request = (...args) => ready.then(() => request(...args));
        const fixed = { id: 1, firstNodes: [1], store: indexedDb("other"), transport: messagePort({}) };
        const use = async (options) => (await Service.start({ ...options, machine })).write("milk");
        return Promise.all([{ name: "list" }, fixed].map(use));
      }),
      [["milk"], ["milk"]],
    );
  });

  test("three tabs of a fresh browser start on a processor that is six times slower", {
    ...LONG,
    ...needs("devtools"),
  }, async (t) => {
    const browser = await Browser.open(t);
    const tabs = await Promise.all(numbers(3).map(() => browser.blankTab()));
    for (const tab of tabs)
      await (await browser.context.newCDPSession(tab)).send("Emulation.setCPUThrottlingRate", { rate: 6 });
    await Promise.all(tabs.map(async (tab, at) => write(await browser.start(tab), at)));
    assert.deepEqual((await read(tabs[0])).sort(), numbers(3));
  });

  test("a page that changes from `firstNodes` to `name` keeps its data", async (t) => {
    const browser = await Browser.open(t);
    const [old, tab] = [await browser.blankTab(), await browser.blankTab()];
    const [duplicate, early] = await old.evaluate(async () => {
      const options = (id) => ({
        id,
        firstNodes: [1, 2, 3],
        store: indexedDb(`list-${id}`),
        transport: broadcastChannel("list"),
        machine,
      });
      const nodes = await Promise.all([1, 2, 3].map((id) => Service.start(options(id))));
      await nodes[0].write("milk");
      await nodes[0].stop(); // The first store is not the newest.
      await nodes[1].write("eggs");
      return Promise.all([outcome(Service.start(options(2))), outcome(start())]);
    });
    assert.match(
      duplicate.message,
      /^another tab uses the store "list-2"\. Close that tab, or open this page as another node/,
    );
    assert.equal(early.detail, "in-use");
    assert.match(early.message, /older version of this page/);
    await old.close();
    assert.deepEqual(await state(await browser.start(tab)), ["milk", "eggs"]);
    await write(tab, "rice");
    assert.deepEqual(await state(await browser.reload(tab)), ["milk", "eggs", "rice"]);
  });

  test("forbidden storage has a sentence and a detail", async (t) => {
    const sandboxed = await (
      await Browser.open(t, { address: await site(t, { csp: "sandbox allow-scripts" }) })
    ).blankTab();
    const error = await sandboxed.evaluate(() => outcome(start()));
    assert.equal(error.detail, "storage-forbidden");
    assert.match(error.message, /Allow cookies and site data/);
    const withoutHttps = await sandboxed.evaluate(() => {
      Object.defineProperty(navigator, "locks", { value: undefined });
      Object.defineProperty(globalThis, "isSecureContext", { value: false });
      return outcome(start());
    });
    assert.equal(withoutHttps.detail, "storage-forbidden");
    assert.match(withoutHttps.message, /https:\/\/ or localhost/);
  });
});
