// A site with a list, and the things that people and browsers do to its tabs.
import { ENGINE, browser as chromium, newContext } from "./browser.mjs";
import { here, serve, tool, until } from "./tools.mjs";

/** The options of a test that only a long run executes. */
export const LONG = { skip: process.env.RAFTBARE_LONG === undefined && "slow: set RAFTBARE_LONG=1" };

/** The page. `start(options)` sets `list`; `outcome(promise)` returns a result or an error as plain data. */
const PROGRAM = `
  import * as raftbare from "raftbare/service";
  const machine = { initial: [], apply: (items, text) => [...items, text] };
  Object.assign(globalThis, raftbare, {
    machine,
    async start({ relay, version = 1, ...options } = {}) {
      const transport = relay && raftbare.webSocket(relay);
      globalThis.list = await raftbare.Service.start({ name: "list", machine: { ...machine, version }, transport, ...options });
    },
    outcome: (promise) => promise.catch(({ code, detail, message }) => ({ code, detail, message })),
  });`;

/** Returns a program with all that it imports as one script, which loads faster than its modules. */
export async function bundle(contents) {
  const { build } = await tool("esbuild");
  const { outputFiles } = await build({ stdin: { contents, resolveDir: here }, bundle: true, write: false });
  return outputFiles[0].text;
}

let script;

/** Serves the page to a test. Returns its address. */
export async function site(test, { csp, program } = {}) {
  script ??= bundle(PROGRAM);
  const pages = { "/index.html": `<!doctype html><body><script src="/main.js"></script>`, "/favicon.ico": "" };
  return `${await serve(test, here, { csp, pages: { ...pages, "/main.js": program ?? (await script) } })}/index.html`;
}

/** A browser with data of its own. An uncaught exception in one of its tabs fails the test. */
export class Browser {
  #address;
  #options;
  context;

  /** `options` are those of `start`. `device` has those of Playwright. */
  static async open(test, { address, device, ...options } = {}) {
    const browser = new Browser();
    browser.#address = address ?? (await site(test));
    browser.#options = options;
    browser.context = await newContext(test, device);
    const errors = [];
    browser.context.on("weberror", (error) => errors.push(error.error()));
    test.after(() => {
      if (errors.length > 0) throw errors[0];
    });
    return browser;
  }

  /** Opens a tab whose service has not started. */
  async blankTab() {
    const page = await this.context.newPage();
    await page.goto(this.#address);
    return page;
  }

  async start(page, options) {
    await page.evaluate((given) => start(given), { ...this.#options, ...options });
    return page;
  }

  async tab(options) {
    return this.start(await this.blankTab(), options);
  }

  async reload(page, options) {
    await page.reload();
    return this.start(page, options);
  }

  /** Sends a command of the DevTools protocol that concerns the data of the site. */
  async manageData(page, method, parameters) {
    const session = await this.context.newCDPSession(page);
    await session.send(method, { origin: new URL(this.#address).origin, ...parameters });
  }

  /** Lets the site store this number of bytes. */
  setQuota(page, quotaSize) {
    return this.manageData(page, "Storage.overrideQuotaForOrigin", { quotaSize });
  }

  clearData(page) {
    if (ENGINE === "webkit") return this.context.clearData();
    if (ENGINE === "firefox") return page.evaluate(async () => void (await fetch("/clear-site-data")));
    return this.manageData(page, "Storage.clearDataForOrigin", { storageTypes: "all" });
  }
}

export const write = (page, text) => page.evaluate((command) => outcome(list.write(command)), text);
export const read = (page) => page.evaluate(() => list.read());
export const state = (page) => page.evaluate(() => list.state);

/** Waits until all these tabs show these items. */
export function show(pages, ...items) {
  return Promise.all(pages.map((page) => until(async () => `${await state(page)}` === `${items}`)));
}

/** Returns whether a tab runs the node. */
export function isHost(page) {
  return page.evaluate(() =>
    navigator.locks.request(`${Math.random()}`, async (own) => {
      const { held } = await LockManager.prototype.query.call(navigator.locks); // Some tests replace the method.
      const { clientId } = held.find(({ name }) => name === own.name);
      return held.some((lock) => lock.name === "raftbare-tabs:list" && lock.clientId === clientId);
    }),
  );
}

/**
 * Moves the node to the tab that has started last, as its first write would. The other tabs then stay guests when they
 * write. Returns the tabs with the host first.
 */
export async function lastHosts(...tabs) {
  const host = tabs.at(-1);
  while (!(await isHost(host))) {
    await host.evaluate(() => navigator.locks.request("raftbare-tabs:list", { steal: true }, () => {}));
    for (const tab of tabs) await read(tab);
  }
  return tabs.toReversed();
}

/** Makes a page believe that it is in the background. Headless Chromium shows all its pages. */
export function hide(page, value = true) {
  return page.evaluate(
    (hidden) => void Object.defineProperty(document, "hidden", { value: hidden, configurable: true }),
    value,
  );
}

/** Stops all tasks of a tab, as a phone does. It keeps its locks and connections. Returns a function that wakes it. */
export async function freeze(page) {
  const session = await page.context().newCDPSession(page);
  await session.send("Debugger.enable");
  const paused = new Promise((resolve) => {
    session.once("Debugger.paused", resolve);
  });
  // As a browser does, between two tasks. `onWake` is the first code that runs afterwards.
  await page.evaluate("setTimeout(() => { debugger; globalThis.onWake?.(); })");
  await paused;
  return () => session.detach();
}

/** Ends the process of a tab without any event, as a browser does when it discards a tab. */
export async function discard(page) {
  if (ENGINE === "webkit") return page.crash();
  const session = await page.context().newCDPSession(page);
  const crashed = page.waitForEvent("crash");
  session.send("Page.crash").catch(() => {}); // There is no answer.
  await crashed;
}

/**
 * Opens a tab that Chromium can really hide and freeze, which Playwright prevents for its own pages. Such a tab still gets
 * some messages. `run` evaluates an expression there.
 */
export async function freezableTab(test, address) {
  const session = await chromium.newBrowserCDPSession();
  const { targetId } = await session.send("Target.createTarget", { url: address });
  test.after(() => session.send("Target.closeTarget", { targetId }));
  const { sessionId } = await session.send("Target.attachToTarget", { targetId });
  const waiting = [];
  session.on("Target.receivedMessageFromTarget", ({ message }) => {
    const { id, result } = JSON.parse(message);
    waiting[id]?.(result);
  });
  const send = (method, params) =>
    new Promise((resolve, reject) => {
      const message = JSON.stringify({ id: waiting.push(resolve) - 1, method, params });
      session.send("Target.sendMessageToTarget", { sessionId, message }).catch(reject);
    });
  const run = async (expression) => {
    const answer = await send("Runtime.evaluate", { expression, awaitPromise: true, returnByValue: true });
    if (answer?.exceptionDetails !== undefined) throw new Error(answer.result.description);
    return answer?.result.value;
  };
  await until(() => run("globalThis.start !== undefined"));
  return { run, setLifecycle: (state) => send("Page.setWebLifecycleState", { state }) };
}
