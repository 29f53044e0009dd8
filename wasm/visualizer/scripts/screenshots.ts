// Makes the pictures of the manual, and the one for shared links: `cargo xtask visualizer --screenshots`.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { onTestFinished, test } from "vitest";
import { startServers } from "../e2e/servers.js";
import { leaderId, openDrawers, pause, stepUntil, requiredEnv, withPage, withBrowser } from "../e2e/harness.js";

withBrowser();

const button = (page: Page, name: string) => page.getByRole("button", { name, exact: true });

async function saveScreenshot(page: Page, name: string): Promise<void> {
  await page.mouse.move(0, 0);
  // A picture outlasts the release that it was taken with.
  await page.locator("header .version").evaluateAll((labels) => {
    for (const { style } of labels) style.display = "none";
  });
  await openDrawers(page, []);
  await page.screenshot({ path: join(requiredEnv("RAFTBARE_SCREENSHOTS"), `${name}.png`), animations: "disabled" });
}

/** Without motion, the page stands still, and a picture is the same each time. */
function screenshotTest(
  name: string,
  [width, height, colorScheme]: readonly [number, number, "light" | "dark"],
  hash: string,
  act: (page: Page) => Promise<unknown> = async () => {},
): void {
  const body = async (page: Page): Promise<void> => {
    await act(page);
    await saveScreenshot(page, name);
  };
  test(name, () =>
    withPage({ viewport: { width, height }, colorScheme, reducedMotion: "reduce" }, body, { hash, drawers: [] }),
  );
}

/** The first leader has crashed, and the next one copies a new value. */
async function afterCrash(page: Page): Promise<void> {
  await button(page, "Crash the leader").click();
  await stepUntil(page, async () => (await page.locator(".headline").innerText()).includes("still there"));
  await stepUntil(page, async () => (await page.locator(".flight").count()) === 0);
  await button(page, "Send x = 8").click();
  const time = page.getByRole("slider", { name: "Time", exact: true });
  const sent = Number(await time.inputValue());
  await stepUntil(page, async () => (await page.locator(".headline").innerText()).includes("gets its answer"));
  // Otherwise the page would ask to press Play, in place of its usual second line.
  await page.emulateMedia({ reducedMotion: "no-preference" });
  await time.fill(String(sent + 14_000));
  await page.locator(".headline").click();
}

screenshotTest("stage", [1_280, 720, "light"], "", afterCrash);
screenshotTest("preview", [1_200, 630, "light"], "#lesson=replication&step=4&lecture");
screenshotTest("lecture", [1_280, 720, "dark"], "#lesson=partition&step=4&lecture");
screenshotTest("phone", [390, 844, "light"], "#lesson=agreement&step=7");
screenshotTest("lesson", [1_440, 810, "light"], "#lesson=log-repair&step=3", (page) =>
  button(page, "The code").click(),
);
screenshotTest("storage", [1_440, 810, "light"], "#lesson=asynchronous-storage&step=8", (page) =>
  openDrawers(page, ["Node"]),
);
screenshotTest("space-time", [1_440, 810, "light"], "#lesson=split-vote&step=4", (page) =>
  openDrawers(page, ["Diagram"]),
);
screenshotTest("boards", [1_440, 810, "light"], "", async (page) => {
  await openDrawers(page, ["Files", "Diagram"]);
  await page.getByLabel("Recording as a file").setInputFiles(requiredEnv("RAFTBARE_BOARD_RECORDING"));
  await page.getByText("break none").waitFor();
  await button(page, "Files").click();
  await page.getByRole("slider", { name: "Time", exact: true }).fill("3000000");
});

// These servers really run, so this picture differs each time.
test("live", async () => {
  const directory = mkdtempSync(join(tmpdir(), "raftbare-picture-"));
  const [url, stop] = await startServers(directory, "cluster", "--watch", "--port", "0", "--dir", directory);
  onTestFinished(() => stop().then(() => rmSync(directory, { recursive: true })));
  const body = async (page: Page): Promise<void> => {
    await page.getByRole("region", { name: "Running cluster" }).waitFor();
    await page.locator(".node.leader").waitFor();
    const name = `Node ${await leaderId(page)}`;
    await page.getByRole("group", { name, exact: true }).getByRole("button", { name: "Kill" }).click();
    await page.locator(".node.down").waitFor();
    await page.locator(".node.leader").waitFor();
    await page.waitForTimeout(1_000);
    await pause(page);
    await saveScreenshot(page, "live");
  };
  await withPage({ viewport: { width: 1_280, height: 720 } }, body, { url, isPaused: false, drawers: [] });
});
