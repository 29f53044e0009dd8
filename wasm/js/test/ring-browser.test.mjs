// The example pages for React, Vue and Svelte: built by Vite, and used in a browser.
import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { join } from "node:path";
import test, { before } from "node:test";
import { CSP, TIMEOUT, newContext } from "./browser.mjs";
import { here, installed, linkTool, serve, tool, until } from "./tools.mjs";

const FRAMEWORKS = ["react", "vue", "svelte"];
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
      plugins: [vue(), svelte({ configFile: false, onwarn: () => {} })],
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
  const committed = async () => Number(/\d+/.exec(await page.locator("p").textContent())[0]);

  await page.locator(".ring .leader").waitFor({ state: "attached", timeout: TIMEOUT });
  await until(async () => (await committed()) > 0);
  const before = await committed();
  await page.getByText("Propose a command").click();
  await until(async () => (await committed()) > before);
  await page.locator(".ring .leader").click();
  assert.deepEqual([await count(".down"), await count(".leader")], [1, 0]);
  await page.getByLabel("Time").fill("0");
  await until(async () => (await count(".down")) === 0 && (await count(".follower")) === 5);
  assert.deepEqual(errors, []);
}
