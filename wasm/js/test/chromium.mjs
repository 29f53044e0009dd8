// Chromium for the tests of a file: starts before them, and ends after them.
import { after, before } from "node:test";
import { tool, until } from "./tools.mjs";

/** Allows WebAssembly, and no inline script. */
export const CSP = "default-src 'self'; script-src 'self' 'wasm-unsafe-eval'; worker-src 'self'";
export const TIMEOUT = 120_000;

export let browser;

before(
  async () => {
    const { chromium } = await tool("playwright-core");
    // Root may start no sandbox, and a container has little shared memory.
    const args = ["--disable-dev-shm-usage", "--disable-gpu", ...(process.getuid?.() === 0 ? ["--no-sandbox"] : [])];
    browser = await chromium.launch({ executablePath: process.env.CHROMIUM, args, timeout: TIMEOUT });
  },
  { timeout: TIMEOUT },
);

after(() => browser?.close(), { timeout: TIMEOUT });

/** Returns a browser with data of its own, which ends with the test. */
export async function newContext(test, options) {
  const context = await browser.newContext(options);
  test.after(() => context.close());
  return context;
}

/** Opens a page, waits until `result` is there, and returns it; fails on any error that the page shows. */
export async function open(url, context) {
  const page = await (context ?? browser).newPage();
  const errors = [];
  page.on("pageerror", (error) => errors.push(String(error)));
  page.on("console", (message) => message.type() === "error" && errors.push(message.text()));
  await page.goto(url);
  await until(() => errors.length > 0 || page.evaluate("globalThis.result !== undefined"));
  return { page, result: await page.evaluate("globalThis.result"), errors };
}
