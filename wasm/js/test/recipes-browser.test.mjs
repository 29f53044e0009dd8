// `examples/tabs.html` as it stands, in a browser: its policy, and a list that outlives the tabs that keep it.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { TIMEOUT, newContext } from "./browser.mjs";
import { here, serve } from "./tools.mjs";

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
