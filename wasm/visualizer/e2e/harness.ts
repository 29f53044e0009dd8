import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type { Browser, Locator, Page } from "playwright-core";
import { afterAll, beforeAll, beforeEach, expect } from "vitest";
import { type DrawerName, DRAWER_TABS } from "../src/view/drawer-state.js";

export function requiredEnv(name: string): string {
  const value = process.env[name];
  if (value === undefined) throw new Error(`${name} is not set; cargo xtask e2e sets it`);
  return value;
}

/** The built page, opened from disk as users open it. */
export const PAGE_URL = pathToFileURL(requiredEnv("RAFTBARE_PAGE")).href;

export const DESKTOP = { viewport: { width: 1380, height: 900 } } as const;
export const PHONE = { viewport: { width: 390, height: 844 }, hasTouch: true, isMobile: true } as const;
/** The phone's viewport while the browser shows its toolbars. */
export const SHORT_PHONE = { ...PHONE, viewport: { width: 390, height: 664 } } as const;

/** The names and context options for tests that run on both devices. */
export const DEVICES = [
  ["a desktop", DESKTOP],
  ["a phone", PHONE],
] as const;

/** Whether this is `cargo xtask test --long`. */
export const IS_LONG = process.env.RAFTBARE_LONG !== undefined;

/** The drivers of the npm package's tests. These sources run as a copy, so a relative import cannot reach them. */
const drivers: {
  ENGINE: string;
  skipReason(engine: string, features: string[]): string | undefined;
  launch(engine: string, chromiumArgs: string[]): Promise<typeof browser>;
} = createRequire(import.meta.url)(join(requiredEnv("RAFTBARE_ROOT"), "wasm/js/browsers/launch.mjs"));

let browser: Pick<Browser, "newContext" | "close">;

/** Starts the browser before the tests of a file. */
export function withBrowser({ isOptimising = IS_LONG } = {}): void {
  beforeAll(async () => {
    // These pages live for seconds, so optimising their code takes longer than it saves.
    const jitFlags = isOptimising ? "" : " --max-optimized-bytecode-size=0 --no-maglev --liftoff-only";
    browser = await drivers.launch(drivers.ENGINE, [`--js-flags=--expose-gc${jitFlags}`]);
  });
  afterAll(() => browser?.close());
  beforeEach(({ task, skip }) => {
    const reason = drivers.skipReason(drivers.ENGINE, task.meta.needs ?? []);
    skip(reason !== undefined, reason);
  });
}

declare module "vitest" {
  interface TaskMeta {
    needs?: string[];
  }
}

/** The options of a test that needs features of `wasm/js/browsers/limits.mjs`. */
export const needs = (...features: string[]) => ({ meta: { needs: features } });

type ContextOptions = Parameters<Browser["newContext"]>[0];

export const ALL_DRAWERS = DRAWER_TABS;
const DEFAULT_DRAWERS = DRAWER_TABS.filter((name) => name !== "Diagram" && name !== "Break it");

interface PageSetup {
  /** The URL fragment. By default, it starts five nodes without faults. */
  readonly hash?: string;
  readonly isPaused?: boolean;
  readonly url?: string;
  readonly drawers?: readonly DrawerName[];
  /** Whether a lecture must keep the size of the viewport. */
  readonly keepsViewport?: boolean;
}

/** Opens the page and its drawers, and runs the body of a test. Fails if the page throws, or logs a warning. */
export async function withPage(
  options: ContextOptions,
  body: (page: Page) => Promise<void>,
  { url, hash = url ? "" : "#cluster=5", isPaused = true, drawers = DEFAULT_DRAWERS, keepsViewport }: PageSetup = {},
): Promise<void> {
  const context = await browser.newContext({ acceptDownloads: true, ...options });
  const page = await context.newPage();
  const errors: string[] = [];
  page.on("pageerror", (error) => errors.push(String(error)));
  page.on("console", (entry) => ["error", "warning"].includes(entry.type()) && errors.push(entry.text()));
  try {
    // In full screen, Firefox ignores the emulated viewport. Without this method, a lecture stays in the window.
    if (keepsViewport && drivers.ENGINE === "firefox") {
      await page.addInitScript("delete Element.prototype.requestFullscreen");
    }
    await page.goto((url ?? PAGE_URL) + hash);
    await page.locator(".stage .node").first().waitFor();
    if (isPaused) await pause(page);
    await openDrawers(page, drawers);
    await body(page);
    expect(errors).toEqual([]);
  } finally {
    await context.close();
  }
}

/** Opens drawers, and waits until the stage has made room for them. */
export async function openDrawers(page: Page, names: readonly string[]): Promise<void> {
  // A lesson hides the tabs of the drawers that it has not used yet.
  const more = page.locator('.drawer-tabs [aria-label="More controls"]');
  if (names.length > 0 && (await more.count()) > 0) await more.dispatchEvent("click");
  await page.locator('.drawer-tabs [aria-expanded="false"]').evaluateAll(async (handles: HTMLElement[], names) => {
    for (const handle of handles) if (names.includes(handle.textContent!)) handle.click();
    for (const _ of [1, 2]) await new Promise(requestAnimationFrame);
  }, names);
}

/** Follows a link within the page. */
export async function goToHash(page: Page, hash: string): Promise<void> {
  await page.evaluate(async (hash) => {
    location.hash = hash;
    await new Promise((resolve) => addEventListener("hashchange", resolve, { once: true }));
    await new Promise(requestAnimationFrame);
  }, hash);
}

export async function pause(page: Page): Promise<void> {
  const button = page.getByRole("button", { name: "Pause" });
  if (await button.count()) await button.click();
}

/** The simulated time that is shown, in seconds. */
export async function shownTime(page: Page): Promise<number> {
  return Number.parseFloat(await page.locator(".timeline .value").innerText());
}

/** The role that the stage shows for each node ID. */
export async function rolesByNode(page: Page): Promise<Record<string, string>> {
  const nodes = page.locator(".stage .node");
  const found = await nodes.evaluateAll((all) =>
    all.map((node) => [
      node.querySelector(".id")!.textContent!,
      ["leader", "candidate", "follower", "down", "unknown"].find((role) => node.classList.contains(role))!,
    ]),
  );
  return Object.fromEntries(found);
}

export async function leaderId(page: Page): Promise<string> {
  const found = Object.entries(await rolesByNode(page)).find(([, role]) => role === "leader");
  expect(found, "the leader").toBeDefined();
  return found![0];
}

/** Steps by this many events. Clicks of the mouse would take several times as long. */
export async function stepEvents(page: Page, events: number): Promise<void> {
  const button = page.locator('[aria-label="On by an event"]');
  for (let steps = 0; steps < events; steps += 1) await button.dispatchEvent("click");
}

/** Steps by one event at a time until the condition holds. */
export async function stepUntil(page: Page, condition: () => Promise<boolean>, max = 400): Promise<void> {
  for (let steps = 0; steps < max; steps += 1) {
    if (await condition()) return;
    await stepEvents(page, 1);
  }
  throw new Error(`the condition is still false after ${max} events: ${condition}`);
}

export async function selectNode(page: Page, id: string | number): Promise<void> {
  await page
    .getByRole("group", { name: "Select a node" })
    .getByRole("button", { name: String(id), exact: true })
    .click();
}

/** The card with the options of the nodes. */
export function optionsPanel(page: Page): Locator {
  return page.getByRole("region", { name: "Options" });
}

export function eventLogText(page: Page): Promise<string> {
  return page.getByRole("log").innerText();
}

interface SavedFile {
  readonly file: string;
  readonly text: string;
}

/** Clicks a button that starts a download, and reads the file. */
export async function downloadFile(page: Page, name: string): Promise<SavedFile> {
  // This timeout expires before the download's, so the error explains why the button could not be clicked.
  const press = () => page.getByRole("button", { name, exact: true }).click({ timeout: 20_000 });
  if (drivers.ENGINE === "firefox") return interceptDownload(page, press);
  const [download] = await Promise.all([page.waitForEvent("download"), press()]);
  return { file: download.suggestedFilename(), text: readFileSync(await download.path(), "utf8") };
}

/** Playwright misses Firefox's downloads of blobs, so this takes the file from the link that the page clicks. */
async function interceptDownload(page: Page, press: () => Promise<void>): Promise<SavedFile> {
  const interception = await page.evaluateHandle(() => ({
    saved: new Promise<SavedFile>((resolve) => {
      const { createObjectURL } = URL;
      URL.createObjectURL = (blob: Blob) => {
        URL.createObjectURL = createObjectURL;
        HTMLAnchorElement.prototype.click = async function () {
          resolve({ file: this.download, text: await blob.text() });
        };
        return "";
      };
    }),
  }));
  await press();
  return interception.evaluate(({ saved }) => saved);
}

/** Drops files on the page. The keys of `files` are the file names. */
export function drop(page: Page, files: Record<string, string | Buffer>): Promise<void> {
  return page.evaluate(
    (files) => {
      const dataTransfer = new DataTransfer();
      for (const [name, bytes] of files) dataTransfer.items.add(new File([new Uint8Array(bytes)], name));
      document.body.dispatchEvent(new DragEvent("drop", { dataTransfer, bubbles: true, cancelable: true }));
    },
    Object.entries(files).map(([name, content]) => [name, [...Buffer.from(content)]] as const),
  );
}

/** Downloads the scenario with the Save button, and keeps the file, which `cargo xtask e2e` replays in Rust. */
export async function saveScenario(page: Page, name: string): Promise<string> {
  const { text } = await downloadFile(page, "Save");
  const directory = requiredEnv("RAFTBARE_SCENARIOS");
  mkdirSync(directory, { recursive: true });
  writeFileSync(join(directory, `${name}.txt`), text);
  return text;
}

/** All problems that axe finds, also minor ones. */
export async function accessibilityViolations(page: Page): Promise<string[]> {
  const source = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");
  await page.evaluate(source);
  const { violations } = await page.evaluate<{
    violations: { id: string; nodes: { html: string; failureSummary: string }[] }[];
  }>("axe.run(document, { resultTypes: ['violations'] })");
  return violations.map(
    ({ id, nodes }) => `${id}: ${nodes.map(({ html, failureSummary }) => `${html} ${failureSummary}`).join("\n")}`,
  );
}
