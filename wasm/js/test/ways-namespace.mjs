// The tests that `ways-web-rtc.test.mjs` runs in a network namespace. Each context of Chromium stands for one browser.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, readFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import { after, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { here, installed, linkTool, serve, tool } from "./tools.mjs";

assert.deepEqual(
  Object.keys(networkInterfaces()),
  ["lo"],
  "run ways-web-rtc.test.mjs, which makes a network for this file",
);

const TIMEOUT = 120_000;
const { chromium } = await tool("playwright-core");
// Chromium offers the address of `lo` only to a page that may use camera and microphone.
const args = [
  "--allow-loopback-in-peer-connection",
  "--use-fake-device-for-media-stream",
  "--use-fake-ui-for-media-stream",
  "--disable-dev-shm-usage",
  "--disable-gpu",
  "--no-sandbox",
];
const browser = await chromium.launch({ executablePath: process.env.CHROMIUM, args, timeout: TIMEOUT });
after(() => browser.close());

async function until(isSo) {
  for (const end = Date.now() + TIMEOUT / 2; !(await isSo()); await sleep(50))
    assert.ok(Date.now() < end, `waited in vain: ${isSo}`);
}

/** Opens an example in three browsers. Its service is the global `list`, and its transport `transport`. */
async function open(t, name) {
  const html = readFileSync(join(installed, "examples", name), "utf8").replace(
    /const (list|transport) =/g,
    "const $1 = globalThis.$1 =",
  );
  const address = await serve(t, here, { pages: { "/index.html": html } });
  const errors = [];
  t.after(() => assert.deepEqual(errors, []));
  return Promise.all(
    [1, 2, 3].map(async () => {
      const context = await browser.newContext({ permissions: ["camera", "microphone"] });
      t.after(() => context.close());
      const page = await context.newPage();
      page.on("pageerror", (error) => errors.push(String(error)));
      await page.goto(`${address}/index.html`);
      await until(() => page.evaluate("globalThis.list !== undefined"));
      return page;
    }),
  );
}

async function add(page, text) {
  await page.getByLabel("Text", { exact: true }).fill(text);
  await page.getByRole("button", { name: "Add" }).click();
}

const says = (page, words) => until(async () => words.test(await page.getByRole("status").textContent()));

async function allShow(pages, texts) {
  for (const page of pages)
    await until(async () => `${await page.getByRole("listitem").allTextContents()}` === `${texts}`);
}

// The first test waits half a minute for a connection to fail. The others run meanwhile.
describe("WebRTC", { concurrency: 2 }, () => {
  test("an answer from a browser that has given up is an error", { timeout: TIMEOUT }, async (t) => {
    const [ann, bob] = await open(t, "invite.html");
    const textOf = (page) => page.getByLabel("Send this text").inputValue();
    await ann.evaluate(() => transport.invite());
    await bob.evaluate((text) => transport.accept(text).then(() => list.stop()), await textOf(ann));
    const message = await ann.evaluate(
      (text) => transport.accept(text).catch((error) => error.message),
      await textOf(bob),
    );
    assert.match(message, /cannot be reached: begin with a new invitation/);
  });

  test("browsers find each other through a relay, and go on without it", { timeout: TIMEOUT }, async (t) => {
    linkTool("ws");
    copyFileSync(join(installed, "examples/signal.mjs"), join(here, "signal.mjs"));
    const pages = await open(t, "direct.html");
    const [ann, bob, cem] = pages;
    await says(bob, /this device is offline/); // Chromium does not count `lo` as a network.
    const server = spawn(process.execPath, ["signal.mjs"], { cwd: here, stdio: "inherit" });
    t.after(() => server.kill("SIGKILL"));
    await ann.getByRole("button", { name: "Begin" }).click();
    await add(bob, "milk");
    await allShow(pages, ["milk"]);

    await cem.reload();
    await add(ann, "eggs");
    await allShow(pages, ["milk", "eggs"]);

    server.kill("SIGKILL");
    await once(server, "exit");
    await bob.evaluate(async () => {
      await list.write("x".repeat(1_000_000));
    }); // Four times the limit of one message.
    await until(() => cem.evaluate(() => list.state[2] === "x".repeat(1_000_000)));
  });

  test("browsers connect by copied texts, and one connection leads to all", { timeout: TIMEOUT }, async (t) => {
    const pages = await open(t, "invite.html");
    const [ann, bob, cem] = pages;
    /** Returns the text that a page shows after an act. */
    const textAfter = async (page, act) => {
      const field = page.getByLabel("Send this text");
      const before = await field.inputValue();
      await act();
      await until(async () => (await field.inputValue()) !== before);
      return field.inputValue();
    };
    const paste = (page, text) => page.getByLabel("Paste").fill(text);
    const introduce = async (host, guest) => {
      const invitation = await textAfter(host, () => host.getByRole("button", { name: "Invite" }).click());
      const answer = await textAfter(guest, () => paste(guest, invitation.replace(/.{72}/g, "$&\n")));
      await host.evaluate((text) => transport.accept(text), answer);
      return { invitation, answer };
    };
    await ann.getByRole("button", { name: "Begin" }).click();
    const { invitation, answer } = await introduce(ann, bob);
    await introduce(bob, cem);
    await add(cem, "milk");
    await allShow(pages, ["milk"]);

    const refusal = (page, text) =>
      page.evaluate((it) => transport.accept(it).catch(({ code, message }) => `${code}: ${message}`), text);
    assert.match(await refusal(bob, "hello"), /invalid: this text is not a valid invitation/);
    assert.match(await refusal(bob, invitation.slice(0, 200)), /invalid: this text is not a valid invitation/);
    assert.match(await refusal(ann, invitation), /invalid: this text is from this browser/);
    for (const page of [ann, cem]) assert.match(await refusal(page, answer), /invalid: this text was used already/);

    // A browser that vanishes is noticed after ten seconds, and one that stops at once.
    await (process.env.RAFTBARE_LONG === undefined ? bob.evaluate(() => list.stop()) : bob.context().close());
    await add(cem, "eggs");
    await allShow([ann, cem], ["milk", "eggs"]);
    await cem.evaluate(() => void Object.defineProperty(navigator, "onLine", { value: true }));
    await ann.evaluate(() => list.stop());
    await says(cem, /have ended: exchange a new invitation/);
  });
});
