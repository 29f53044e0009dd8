// The example pages for React, Vue and Svelte: built by Vite, and used in a browser.
import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { join } from "node:path";
import test, { before } from "node:test";
import { CSP, TIMEOUT, newContext } from "./browser.mjs";
import { here, installed, linkTool, serve, tool, until } from "./tools.mjs";

const FRAMEWORKS = ["react", "vue", "svelte"];
const PRESS_MS = 100;
const root = join(here, "ring");
const outDir = join(root, "dist");

before(
  async () => {
    for (const name of [...FRAMEWORKS, "react-dom"]) linkTool(name);
    cpSync(join(installed, "examples/ring"), join(root, "example"), { recursive: true });
    const { build } = await tool("vite");
    const { default: vue } = await tool("@vitejs/plugin-vue");
    const { svelte } = await tool("@sveltejs/vite-plugin-svelte");
    await build({
      root,
      configFile: false,
      logLevel: "error",
      plugins: [vue(), svelte({ configFile: false, onwarn: ({ message }) => assert.fail(message) })],
      build: {
        outDir,
        emptyOutDir: true,
        assetsInlineLimit: 0,
        modulePreload: { polyfill: false },
        rollupOptions: { input: FRAMEWORKS.map((name) => join(root, `${name}.html`)) },
      },
    });
  },
  { timeout: TIMEOUT },
);

test("a page shows an election, and takes part", { timeout: TIMEOUT, concurrency: true }, async (t) => {
  const address = await serve(t, outDir, { csp: `${CSP}; img-src data:` });
  await Promise.all(FRAMEWORKS.map((name) => t.test(name, (t) => use(t, `${address}/${name}.html`))));
});

async function use(t, url) {
  const page = await (await newContext(t)).newPage();
  const errors = [];
  page.on("pageerror", (error) => errors.push(String(error)));
  page.on("console", (message) => message.type() === "error" && errors.push(message.text()));
  await page.goto(url);
  const count = (selector) => page.locator(selector).count();
  const committed = async () => Number(/\d+/.exec(await page.getByText("Commit index").textContent())[0]);

  await page.locator(".raft-ring .leader").waitFor({ state: "attached", timeout: TIMEOUT });
  await until(async () => (await committed()) > 0);
  const before = await committed();
  await page.getByText("Propose a command").click({ delay: PRESS_MS });
  await until(async () => (await committed()) > before);
  await page.locator(".raft-ring .leader").click({ delay: PRESS_MS });
  assert.deepEqual([await count(".down"), await count(".leader")], [1, 0]);
  await page.getByLabel("Time").fill("0");
  await until(async () => (await count(".down")) === 0 && (await count(".follower")) === 5);
  assert.deepEqual(errors, []);
}

/** In a page, lets time pass only in `playFor(ms)`, so that a press spans the same frames on any machine. */
function controlFrames() {
  const callbacks = [];
  let now = 0;
  performance.now = () => now;
  globalThis.requestAnimationFrame = (callback) => callbacks.push(callback);
  globalThis.playFor = async (ms) => {
    for (const end = now + ms; now < end;) {
      now += 20;
      for (const callback of callbacks.splice(0)) callback(now);
      await new Promise((resolve) => setTimeout(resolve));
    }
  };
}

/** In a page, plays until a message comes out from under its sender. Sets `dot`, and returns its center. */
async function aimAtMessage() {
  for (;;) {
    await playFor(20);
    for (const dot of document.querySelectorAll(".message")) {
      const { x, y, width, height } = dot.getBoundingClientRect();
      const center = [Math.round(x + width / 2), Math.round(y + height / 2)];
      if (document.elementFromPoint(...center) !== dot) continue;
      globalThis.dot = dot;
      return center;
    }
  }
}

for (const name of FRAMEWORKS) {
  test(`${name}: a press loses a message that moves away meanwhile`, { timeout: TIMEOUT }, async (t) => {
    const url = `${await serve(t, outDir)}/${name}.html`;
    const page = await (await newContext(t)).newPage();
    await page.addInitScript(controlFrames);
    // The run is seeded, so the pass without a press shows that the message does not simply arrive.
    for (const isPressed of [false, true]) {
      await page.goto(url);
      const center = await page.evaluate(aimAtMessage);
      await page.mouse.move(...center);
      if (isPressed) await page.mouse.down();
      await page.evaluate((ms) => playFor(ms), PRESS_MS);
      if (isPressed) await page.mouse.up();
      const seen = await page.evaluate(
        ([x, y]) => ({
          isInFlight: dot.isConnected,
          isUnderPointer: document.elementFromPoint(x, y) === dot,
          crashedCount: document.querySelectorAll(".down").length,
        }),
        center,
      );
      assert.deepEqual(seen, { isInFlight: !isPressed, isUnderPointer: false, crashedCount: 0 });
    }
  });
}
