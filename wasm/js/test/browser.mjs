// The browser for the tests of a file: starts before them, and ends after them.
import { after, before } from "node:test";
import { tool, until } from "./tools.mjs";

/** Allows WebAssembly, and no inline script. */
export const CSP = "default-src 'self'; script-src 'self' 'wasm-unsafe-eval'; worker-src 'self'";
export const TIMEOUT = 120_000;

const drivers = await tool("./browsers/launch.mjs");
export const { ENGINE, launch } = drivers;

/** The options of a test that needs features of `browsers/limits.mjs`. */
export function needs(...features) {
  const skip = drivers.skipReason(ENGINE, features);
  return skip === undefined ? {} : { skip };
}

export let browser;

before(
  async () => {
    browser = await launch();
  },
  { timeout: TIMEOUT },
);

after(() => browser?.close(), { timeout: TIMEOUT });

/** Returns a browser with data of its own, which ends with the test. */
export async function newContext(test, options) {
  const context = await browser.newContext(options);
  // Playwright allows 30 seconds, in which a busy machine may not load a page.
  if (ENGINE === "chromium") context.setDefaultNavigationTimeout(TIMEOUT);
  test.after(() => context.close());
  return context;
}

/** Opens a page, waits until `result` is there, and returns it; fails on any error that the page shows. */
export async function open(url, context) {
  const page = await (context ?? (await browser.newContext())).newPage();
  const errors = [];
  page.on("pageerror", (error) => errors.push(String(error)));
  page.on("console", (message) => message.type() === "error" && errors.push(message.text()));
  await page.goto(url);
  await until(() => errors.length > 0 || page.evaluate("globalThis.result !== undefined"));
  return { page, result: await page.evaluate("globalThis.result"), errors };
}
