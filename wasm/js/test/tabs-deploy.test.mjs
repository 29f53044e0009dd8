// Deployments of a page whose old tabs stay open.
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { TIMEOUT, needs } from "./browser.mjs";
import { Browser, bundle, freeze, hide, isHost, read, show, write } from "./tabs.mjs";
import { manual, until } from "./tools.mjs";

/** Opens a tab with the machine that `create` returns. As with Immer, the source of `apply` is always the same. */
async function deploy(browser, create, prepare = () => {}) {
  const tab = await browser.blankTab();
  await hide(tab); // On a busy machine, a visible tab would take the node from a slow host.
  await tab.evaluate(prepare);
  await tab.evaluate(`globalThis.code = (${create})()`);
  await tab.evaluate(() => start({ machine: { ...code, rejectOnError: true, apply: (...all) => code.apply(...all) } }));
  return tab;
}

/** In a page, prevents takeovers from a slow host. Even a hidden tab makes those while it starts or awaits a call. */
function withoutWatchdog() {
  globalThis.setInterval = () => 0;
}

const adding = () => ({ initial: [], apply: (items, { add }) => (add ? [...items, add] : items) });
const removing = () => ({
  initial: [],
  apply: (items, { add, remove }) => (add ? [...items, add] : items.filter((item) => item !== remove)),
});

const LOSSY = "save: ({ items }) => ({ items }), load: (saved) => saved,";

/** Opens a tab whose `apply` has a source of its own, and ignores the commands that are not `known`. */
async function rival(browser, known, options = "") {
  const tab = await browser.blankTab();
  await tab.evaluate(withoutWatchdog);
  await tab.evaluate(`start({ machine: { initial: { items: [] }, ${options}
    apply: (state, { type, text }) =>
      ${JSON.stringify(known)}.includes(type) ? { ...state, items: [...state.items, text], last: text } : state,
  } })`);
  return tab;
}

/** The new tab writes milk, and the old tab tea as soon as that is confirmed. Returns the items, cut short. */
async function writeRightAfter(fresh, old) {
  await old.evaluate(() => {
    globalThis.channel = new BroadcastChannel("written");
    globalThis.written = new Promise((resolve) => {
      channel.onmessage = () => resolve(list.write({ type: "old", text: "tea" }));
    });
  });
  await fresh.evaluate(async () => {
    await list.write({ type: "new", text: "milk" });
    new BroadcastChannel("written").postMessage(null);
  });
  return old.evaluate(async () => (await written).items.map((item) => item.slice(0, 4)));
}

/** In a page, returns the state in the record of its member. */
async function recordedState() {
  const result = (request) =>
    new Promise((resolve) => request.addEventListener("success", () => resolve(request.result)));
  const database = await result(indexedDB.open("raftbare-tabs:list"));
  const row = await result(database.transaction("rows").objectStore("rows").get(-1_002));
  database.close();
  return row === undefined ? "" : atob(JSON.parse(new TextDecoder().decode(row)).base64);
}

describe("deployments", { concurrency: 2, timeout: 6 * TIMEOUT }, () => {
  test("a new tab applies its own writes, also after an old tab had the node again", async (t) => {
    const browser = await Browser.open(t);
    const old = await deploy(browser, adding);
    for (const add of ["milk", "eggs", "rice"]) await write(old, { add });
    const fresh = await deploy(browser, removing);
    assert.deepEqual(await write(fresh, { remove: "milk" }), ["eggs", "rice"]);
    await old.evaluate(() => navigator.locks.request("raftbare-tabs:list", { steal: true }, () => {}));
    await until(() => isHost(old));
    assert.deepEqual(await read(fresh), ["eggs", "rice"]);
    assert.deepEqual(await write(fresh, { remove: "eggs" }), ["rice"]);
    await fresh.close();
    assert.deepEqual(await write(old, { add: "tea" }), ["rice", "tea"]);
  });

  test("a page takes the replay once the manual's code has deleted its record", async (t) => {
    const [deletion] = manual("reference/formats.md").match(/const opening = [^`]+/);
    const tab = await (await Browser.open(t)).blankTab();
    await tab.evaluate(`(async () => { ${deletion} })()`); // A page without data stays able to start.
    await tab.evaluate(() => start().then(() => list.stop()));
    const startMember = async (isUpperCase) => {
      const apply = (items, text) => [...items, isUpperCase ? text.toUpperCase() : text];
      globalThis.list = await Service.start({
        name: "list",
        machine: { initial: [], apply },
        transport: messagePort({}),
      });
    };
    await tab.evaluate(startMember, false);
    await write(tab, "milk");
    await tab.evaluate(() => list.stop());
    assert.match(await tab.evaluate(recordedState), /milk/);
    await tab.evaluate(`(async () => { ${deletion} })()`);
    await tab.evaluate(startMember, true);
    assert.deepEqual(await read(tab), ["MILK"]);
  });

  test("a new tab takes over although the clock was set back, and its first attempt fails", async (t) => {
    const browser = await Browser.open(t);
    await write(await deploy(browser, adding), { add: "milk" });
    const fresh = await deploy(browser, removing, () => {
      const { now } = Date;
      Date.now = () => now() - 3_600_000;
    });
    await fresh.evaluate(() => {
      navigator.locks.query = async () => delete navigator.locks.query && { held: [] };
    });
    assert.deepEqual(await write(fresh, { remove: "milk" }), []);
  });

  test("each write resolves to the state right after it, while later tabs take the node over", async (t) => {
    const browser = await Browser.open(t);
    const old = await deploy(browser, adding);
    const wrongAnswers = old.evaluate(async () => {
      const wrong = [];
      for (let round = 0; !globalThis.isOver; round += 1) {
        const texts = [`${round} a`, `${round} b`];
        const states = await Promise.all(texts.map((add) => list.write({ add })));
        wrong.push(...texts.filter((text, at) => states[at].at(-1) !== text));
      }
      return wrong;
    });
    for (const add of "abcdefgh") assert.equal((await write(await deploy(browser, adding), { add })).at(-1), add);
    await old.evaluate("globalThis.isOver = true");
    assert.deepEqual(await wrongAnswers, []);
  });

  test("a host resumes if its successor closes before the takeover", async (t) => {
    const browser = await Browser.open(t);
    const old = await deploy(browser, adding);
    const fresh = await deploy(browser, adding);
    await fresh.evaluate(
      () =>
        new Promise((resolve) => {
          navigator.locks.query = () => new Promise(() => resolve());
          void list.write({ add: "milk" });
        }),
    );
    await fresh.close();
    assert.deepEqual(await write(old, { add: "tea" }), ["milk", "tea"]);
  });

  test("a write is stored while its tab takes over, and the host applies it if that tab fails to", async (t) => {
    const browser = await Browser.open(t);
    const old = await deploy(browser, adding);
    const fresh = await deploy(browser, adding);
    const shownAtTakeover = await fresh.evaluate(
      () =>
        new Promise((resolve) => {
          navigator.locks.query = () =>
            new Promise(() => {
              void list.read().then((items) => resolve([items, list.pending.map(({ command }) => command)]));
            });
          void list.write({ add: "milk" });
        }),
    );
    assert.deepEqual(shownAtTakeover, [[], [{ add: "milk" }]]);
    await show([old, fresh], "milk");
  });

  for (const takeover of ["succeeds", "fails"]) {
    test(`a write that is aborted at once is withdrawn, if its tab's takeover ${takeover}`, async (t) => {
      const browser = await Browser.open(t);
      const old = await deploy(browser, adding, withoutWatchdog);
      const fresh = await deploy(browser, adding, withoutWatchdog);
      const error = await fresh.evaluate((fails) => {
        if (fails) navigator.locks.query = async () => ({ held: [] });
        const controller = new AbortController();
        const written = list.write({ add: "milk" }, { signal: controller.signal });
        controller.abort();
        return outcome(written);
      }, takeover === "fails");
      assert.equal(error.detail, "discarded");
      assert.deepEqual(await write(old, { add: "tea" }), ["tea"]);
    });
  }

  test("a write in `pagehide` is kept although no tab runs the node just then", async (t) => {
    const browser = await Browser.open(t);
    const old = await browser.tab();
    await hide(old);
    const fresh = await browser.tab();
    await fresh.evaluate(
      () =>
        new Promise((resolve) => {
          indexedDB.open = () => {
            resolve();
            return {}; // This tab has the lock, and its store is slow to open.
          };
          addEventListener("pagehide", () => list.write("draft"));
          void list.write("milk");
        }),
    );
    await fresh.reload();
    await show([old], "milk", "draft");
  });

  test("a command that has waited for its tab's takeover is known to be refused", async (t) => {
    const browser = await Browser.open(t);
    await hide(await browser.tab());
    const fresh = await browser.blankTab();
    await fresh.evaluate(() => start({ machine: { ...machine, needsVersion: () => 9 } }));
    assert.equal((await write(fresh, "milk")).code, "invalid");
  });

  test("tabs with different source warn, and apply their own writes while all of them write", async (t) => {
    const browser = await Browser.open(t);
    const tabs = [];
    for (const at of [0, 1, 2]) {
      const tab = await browser.blankTab();
      await tab.evaluate(`globalThis.warnings = [];
        console.warn = (text) => warnings.push(text);
        machine.apply = (items, text) => [...items, text + " by ${at}"];
        start()`);
      tabs.push(tab);
    }
    // No tab pauses until each tab has made progress.
    const keepWriting = async (at) => {
      const written = [];
      while (![0, 1, 2].every((tab) => list.state.some((item) => item.startsWith(`${tab}.3`)))) {
        const text = `${at}.${written.length}`;
        await list.write(text);
        written.push(`${text} by ${at}`);
      }
      return written;
    };
    const written = await Promise.all(tabs.map((tab, at) => tab.evaluate(keepWriting, at)));
    assert.deepEqual((await read(tabs[0])).sort(), written.flat().sort());
    for (const tab of tabs) assert.match(await tab.evaluate(() => warnings.join()), /another `apply`/);
  });

  for (const [what, options] of [
    ["a large state", ""],
    ["a large state whose `save` omits a field", LOSSY],
  ]) {
    test(`an old tab does not replay what a new tab has just written to ${what}`, async (t) => {
      const browser = await Browser.open(t);
      const old = await rival(browser, ["old"], options);
      const fresh = await rival(browser, ["old", "new"], options);
      for (let count = 0; count < 3; count += 1) {
        await fresh.evaluate(async () => void (await list.write({ type: "old", text: "x".repeat(1e6) })));
      }
      assert.deepEqual((await writeRightAfter(fresh, old)).slice(3), ["milk", "tea"]);
    });
  }

  test("a host that finds a lossy `save` during a handover applies the waiting write at once", async (t) => {
    const browser = await Browser.open(t);
    const large = `initial: { items: ["x".repeat(3e6)] }, ${LOSSY}`;
    const old = await rival(browser, ["old"], large);
    const fresh = await rival(browser, ["old", "new"], large);
    await fresh.evaluate(() => {
      // Without its long timers, a host that waits for a takeover waits forever.
      const schedule = setTimeout;
      globalThis.setTimeout = (task, ms) => (ms >= 3_000 ? 0 : schedule(task, ms));
    });
    assert.deepEqual(await writeRightAfter(fresh, old), ["xxxx", "milk", "tea"]);
  });

  test("an old tab does not replay the log of a state whose `save` omits a field", async (t) => {
    const browser = await Browser.open(t);
    const old = await rival(browser, ["old"], LOSSY);
    const fresh = await rival(browser, ["old", "new"], LOSSY);
    await write(fresh, { type: "new", text: "milk" });
    await until(() => old.evaluate(() => list.status.problems.length > 0));
    await old.evaluate(() => {
      document.dispatchEvent(new Event("resume")); // The tab now shows that it is catching up.
      return list.write({ type: "old", text: "tea" });
    });
    await sleep(1_000); // A takeover would follow the answer.
    assert.deepEqual((await read(old)).items, ["milk", "tea"]);
  });

  test(
    "tabs with different source make progress while a third tab hangs after its write",
    needs("freeze"),
    async (t) => {
      const browser = await Browser.open(t);
      const other = await browser.blankTab();
      await other.evaluate("machine.apply = (all, text) => all.concat(text); start()");
      const tabs = [other, await browser.tab()];
      const hanging = await browser.tab();
      await hanging.evaluate(() => {
        navigator.locks.query = () => new Promise(() => {});
        void list.write("milk");
      });
      await until(() => other.evaluate(() => list.pending.length > 0));
      const wake = await freeze(hanging);
      await Promise.all(tabs.map((tab, at) => write(tab, `tea ${at}`)));
      assert.deepEqual((await read(other)).sort(), ["milk", "tea 0", "tea 1"]);
      await wake();
    },
  );

  test(
    "a tab that was blocked does not bring back the last write of a page that was left long ago",
    needs("dialog"),
    async (t) => {
      const browser = await Browser.open(t);
      const blocked = await browser.tab();
      const active = await browser.tab();
      const opened = blocked.waitForEvent("dialog");
      await blocked.evaluate(() => void setTimeout(alert));
      const dialog = await opened;
      await active.evaluate(() => addEventListener("pagehide", () => list.write("draft")));
      await browser.reload(active);
      const items = await write(active, "tea");
      await sleep(10_000);
      await dialog.accept();
      assert.deepEqual(await write(blocked, "jam"), [...items, "jam"]);
    },
  );

  test("a page and a worker with the same code in two bundles lose no write, and get a remedy", async (t) => {
    const tab = await (await Browser.open(t)).tab();
    const minified = await bundle(`
      import { Service } from "raftbare/service";
      Service.start({ name: "list", machine: { initial: [], apply: (a, b) => [...a, b] } })
        .then((list) => list.write("milk"))
        .then((items) => postMessage(items));`);
    await tab.evaluate(async (script) => {
      globalThis.warnings = [];
      console.warn = (text) => warnings.push(text);
      globalThis.worker = new Worker(URL.createObjectURL(new Blob([script], { type: "text/javascript" })));
      await new Promise((resolve) => worker.addEventListener("message", resolve));
    }, minified);
    assert.deepEqual(await write(tab, "tea"), ["milk", "tea"]);
    assert.match(await tab.evaluate(() => warnings.join()), /a page and a worker .* start the service in one/);
  });

  for (const [kind, transport] of [
    ["a standalone service", ""],
    ["the only voter", 'transport: broadcastChannel("list"),'],
  ]) {
    test(`hot reloads with a new price keep the old payments of ${kind}`, async (t) => {
      const browser = await Browser.open(t);
      const load = (tab, price) =>
        tab.evaluate(`start({ ${transport} machine: { initial: [], apply: (paid, n) => [...paid, n * ${price}] } })`);
      const tab = await browser.blankTab();
      for (const price of [1, 2, 3, 4]) {
        await load(tab, price);
        await tab.evaluate(() => list.create());
        const paid = JSON.stringify(await write(tab, 1));
        // An edit takes longer than the record that follows a write.
        if (transport !== "") await until(async () => (await tab.evaluate(recordedState)).endsWith(paid));
      }
      await tab.close();
      const next = await browser.blankTab();
      await load(next, 9);
      assert.deepEqual(await read(next), [1, 2, 3, 4]);
    });
  }

  test("tabs with the same source do not take turns", async (t) => {
    const browser = await Browser.open(t);
    const tabs = [];
    while (tabs.length < 2) {
      // No tab takes the node from a slow host.
      tabs.push(await deploy(browser, adding, "setInterval = () => 0; undefined"));
    }
    for (const at of [1, 0, 1, 0]) {
      await write(tabs[at], { add: "milk" });
      assert.ok(await isHost(tabs[1]));
    }
  });

  test("a state at which `save` throws reaches the other tabs", async (t) => {
    const browser = await Browser.open(t);
    const tabs = [await browser.blankTab(), await browser.blankTab()];
    for (const tab of tabs) {
      await tab.evaluate(() => {
        const apply = (all, amount) => Object.assign(all, { [all.length]: BigInt(amount) });
        return start({
          machine: { initial: [], apply, save: (all) => JSON.stringify(all), load: (text) => JSON.parse(text) },
        });
      });
    }
    for (const at of [0, 1, 1]) await tabs[at].evaluate(async (amount) => void (await list.write(amount)), at);
    for (const tab of tabs) await until(() => tab.evaluate(() => `${list.state}` === "0,1,1"));
  });

  test("the data of the first day outlasts five deployments", async (t) => {
    const browser = await Browser.open(t);
    const first = await deploy(browser, () => ({ initial: ["welcome"], apply: (all, text) => [...all, text.trim()] }));
    await write(first, "chocolate");
    assert.equal((await write(first, 7)).detail, "rejected");
    const fix = () => ({ initial: [], apply: (all, text) => [...all, `${text}`.trim()] });
    const rule = () => ({ initial: [], apply: (all, text) => (text.length > 4 ? all : [...all, text]) });
    const shape = () => ({
      version: 2,
      initial: { items: [] },
      apply: ({ items }, text) => ({ items: [...items, text] }),
      load: (saved, version) => (version < 2 ? { items: saved } : saved),
    });
    const faulty = () => ({
      version: 3,
      initial: { texts: [] },
      apply: ({ texts }, text) => ({ texts: [...texts, text] }),
      load: (saved) => ({ texts: saved.texts ?? [] }),
    });
    const repair = () => ({
      version: 4,
      initial: { texts: [] },
      apply: ({ texts }, text) => ({ texts: [...texts, text] }),
      load: (saved, version, backup) => (version === 3 ? { texts: [...backup.saved.items, ...saved.texts] } : saved),
    });
    for (const [create, command] of [
      [fix, 8],
      [rule, "milk"],
      [shape, "eggs"],
      [faulty, "rice"],
      [repair, "tea"],
    ]) {
      const tab = await deploy(browser, create);
      await write(tab, command);
      await tab.close();
    }
    const { texts } = await read(await deploy(browser, repair));
    assert.deepEqual(texts, ["welcome", "chocolate", "8", "milk", "eggs", "rice", "tea"]);
  });
});
