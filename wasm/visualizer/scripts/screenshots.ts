// Makes the pictures of the manual, and the one for shared links: `cargo xtask visualizer --screenshots`.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { onTestFinished, test } from "vitest";
import { startServers } from "../e2e/servers.js";
import { leader, open, pause, stepUntil, variable, visit, withBrowser } from "../e2e/tools.js";

withBrowser();

const button = (page: Page, name: string) => page.getByRole("button", { name, exact: true });

async function shoot(page: Page, name: string): Promise<void> {
  await page.mouse.move(0, 0);
  await open(page, []);
  await page.screenshot({ path: join(variable("RAFTBARE_SCREENSHOTS"), `${name}.png`), animations: "disabled" });
}

/** Without motion, the page stands still, and a picture is the same each time. */
function picture(
  name: string,
  [width, height, colorScheme]: readonly [number, number, "light" | "dark"],
  hash: string,
  act: (page: Page) => Promise<unknown> = async () => {},
): void {
  const journey = async (page: Page): Promise<void> => {
    await act(page);
    await shoot(page, name);
  };
  test(name, () =>
    visit({ viewport: { width, height }, colorScheme, reducedMotion: "reduce" }, journey, { hash, drawers: [] }),
  );
}

/** The first leader has crashed, and the next one copies a new value. */
async function afterCrash(page: Page): Promise<void> {
  await button(page, "Crash the leader").click();
  await stepUntil(page, async () => (await page.locator(".says").innerText()).includes("still there"));
  await stepUntil(page, async () => (await page.locator(".flight").count()) === 0);
  await button(page, "Send x = 8").click();
  const time = page.getByRole("slider", { name: "Time", exact: true });
  const sent = Number(await time.inputValue());
  await stepUntil(page, async () => (await page.locator(".says").innerText()).includes("gets its answer"));
  await time.fill(String(sent + 14_000));
  await page.locator(".says").click();
}

picture("stage", [1_280, 720, "light"], "", afterCrash);
picture("preview", [1_200, 630, "light"], "#lesson=replication&step=4&lecture");
picture("lecture", [1_280, 720, "dark"], "#lesson=partition&step=4&lecture");
picture("phone", [390, 844, "light"], "#lesson=agreement&step=7");
picture("lesson", [1_440, 810, "light"], "#lesson=log-repair&step=3", (page) => button(page, "The code").click());
picture("storage", [1_440, 810, "light"], "#lesson=asynchronous-storage&step=8", (page) => open(page, ["Node"]));
picture("space-time", [1_440, 810, "light"], "#lesson=split-vote&step=4", (page) => open(page, ["Diagram"]));

// These servers really run, so this picture differs each time.
test("live", async () => {
  const folder = mkdtempSync(join(tmpdir(), "raftbare-picture-"));
  const [address, stop] = await startServers(folder, "cluster", "--watch", "--port", "0", "--dir", folder);
  onTestFinished(() => stop().then(() => rmSync(folder, { recursive: true })));
  const journey = async (page: Page): Promise<void> => {
    await page.getByRole("region", { name: "Running cluster" }).waitFor();
    await page.locator(".node.leader").waitFor();
    const name = `Node ${await leader(page)}`;
    await page.getByRole("group", { name, exact: true }).getByRole("button", { name: "Kill" }).click();
    await page.locator(".node.down").waitFor();
    await page.locator(".node.leader").waitFor();
    await page.waitForTimeout(1_000);
    await pause(page);
    await shoot(page, "live");
  };
  await visit({ viewport: { width: 1_280, height: 720 } }, journey, { address, isPaused: false, drawers: [] });
});
