// The pages on a bare `Node` as they stand, in a browser: `examples/tabs.html` and `examples/visualizer.html`.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { TIMEOUT, newContext } from "./browser.mjs";
import { here, serve, until } from "./tools.mjs";

const read = (name) => readFileSync(join(process.env.RAFTBARE_JS, "examples", name), "utf8");
const html = read("tabs.html");

test("the policy of the page has the hash of its import map", () => {
  const [, map] = /<script type="importmap">(.*?)<\/script>/s.exec(html);
  const hash = createHash("sha256").update(map).digest("base64");
  assert.ok(html.includes(`script-src 'self' 'wasm-unsafe-eval' 'sha256-${hash}'`), hash);
});

test("three tabs keep a list, whichever of them are open", { timeout: TIMEOUT }, async (t) => {
  const context = await newContext(t);
  context.setDefaultTimeout(TIMEOUT);
  const pages = { "/tabs.html": html, "/tabs.js": read("tabs.js"), "/favicon.ico": "" };
  const address = await serve(t, here, { pages });

  const errors = [];
  const open = async () => {
    const page = await context.newPage();
    page.on("pageerror", (error) => errors.push(`${error}`));
    page.on("console", (message) => message.type() === "error" && errors.push(message.text()));
    await page.goto(`${address}/tabs.html`);
    return page;
  };
  const add = async (page, text) => {
    await page.getByLabel("Text").fill(text);
    await page.getByRole("button").click();
  };
  /** Waits until all these tabs show these lines and nothing else. */
  const show = (pages, ...lines) =>
    Promise.all(pages.map((page) => page.locator("pre").getByText(lines.join(" "), { exact: true }).waitFor()));

  const tabs = [await open(), await open(), await open()];
  await add(tabs[0], "milk");
  await show(tabs, "milk");
  await add(tabs[1], "eggs");
  await show(tabs, "milk", "eggs");

  const fourth = await open();
  const sentence = "Three tabs are open already. This one takes over when one of them is closed.";
  await add(tabs[2], "rice");
  await show(tabs, "milk", "eggs", "rice");
  await show([fourth], sentence);
  assert.ok(await fourth.getByRole("button").isDisabled());
  await tabs.shift().close();
  tabs.push(fourth);
  await show(tabs, "milk", "eggs", "rice");

  await Promise.all(tabs.map((page) => page.reload()));
  await show(tabs, "milk", "eggs", "rice");
  await add(tabs[2], "tea");
  await show(tabs, "milk", "eggs", "rice", "tea");

  // One tab alone shows what it knows to be committed, and adds nothing.
  const alone = tabs.pop();
  for (const page of tabs) await page.close();
  await alone.reload();
  await alone.getByText("milk eggs rice").waitFor();
  await add(alone, "salt");
  await alone.getByText("salt (waiting for a second tab)").waitFor();
  await show([alone, await open()], "milk", "eggs", "rice", "tea", "salt");

  // A tab whose disk fails stops, and leaves its place when it is closed.
  await alone.evaluate(() => {
    IDBObjectStore.prototype.put = function () {
      this.transaction.abort();
    };
  });
  await add(alone, "nuts");
  await alone.getByText("This tab has stopped, because it cannot store its data").waitFor();
  assert.deepEqual(errors, []);
});

test("the visualizer restarts nodes from their disks, and replaces uncommitted commands", {
  timeout: 3 * TIMEOUT,
}, async (t) => {
  const pages = { "/visualizer.html": read("visualizer.html"), "/visualizer.js": read("visualizer.js") };
  const page = await (await newContext(t)).newPage();
  const errors = [];
  page.on("pageerror", (error) => errors.push(`${error}`));
  await page.goto(`${await serve(t, here, { pages })}/visualizer.html`);
  const count = (selector) => page.locator(selector).count();
  const toggle = async (...ids) => {
    for (const id of ids) await page.getByRole("button", { name: `node ${id}` }).click({ delay: 100 });
  };
  const propose = async (text) => {
    await until(async () => (await count(".leader")) === 1);
    await page.getByLabel("Command").fill(text);
    await page.getByRole("button", { name: "Propose" }).click();
  };
  /** The commands in each log, with `?` after those that are not committed. */
  const logs = () =>
    page.evaluate(() =>
      [...document.querySelectorAll("li")].map((row) => {
        const commands = [...row.children].filter((cell) => cell.textContent.includes("="));
        return commands.map((cell) => cell.textContent + (cell.className === "committed" ? "" : "?")).join(" ");
      }),
    );
  const show = (...rows) => until(async () => `${await logs()}` === `${rows}`);

  await propose("x=1");
  await show(...Array(5).fill("x=1"));
  await toggle(2, 3, 4, 5);
  await propose("x=2");
  await propose("x=3");
  await show("x=1 x=2? x=3?", ...Array(4).fill("x=1?"));
  await toggle(1);
  await until(async () => (await count("#ring span")) === 0);
  await page.getByLabel("Command").fill("x=4");
  await page.getByRole("button", { name: "Propose" }).click();
  const notice = () => page.locator("output").textContent();
  assert.equal(await notice(), "There is no leader.");

  // The next leader proposes at the index of x=3.
  await toggle(2, 3, 4);
  await until(async () => (await notice()) === "");
  await propose("x=4");
  await show("x=1? x=2? x=3?", "x=1 x=4", "x=1 x=4", "x=1 x=4", "x=1?");
  await toggle(1, 5);
  await show(...Array(5).fill("x=1 x=4"));
  assert.deepEqual(errors, []);
});
