import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { startServers } from "./servers.js";
import { SCREENS, layoutProblems } from "./layout-checks.js";
import {
  DEVICES,
  DESKTOP,
  leaderId,
  openDrawers,
  pause,
  rolesByNode,
  accessibilityViolations,
  requiredEnv,
  withPage,
  withBrowser,
} from "./harness.js";

withBrowser();

const directory = mkdtempSync(join(tmpdir(), "raftbare-live-"));
let url = "";

const start = (...options: string[]) => startServers(directory, ...options);

beforeAll(async () => {
  const [clusterUrl, stop] = await start("cluster", "--watch", "--port", "0", "--dir", directory);
  url = clusterUrl;
  return async () => {
    await stop();
    rmSync(directory, { recursive: true });
  };
});

/** Presses a button with the keyboard. */
function press(page: Page, node: string, name: string): Promise<void> {
  return page
    .getByRole("group", { name: `Node ${node}`, exact: true })
    .getByRole("button", { name, exact: true })
    .press("Enter");
}

/** Waits until a node other than `old` leads, and returns its ID. */
async function nextLeader(page: Page, old: string): Promise<string> {
  const others = async () => Object.entries(await rolesByNode(page)).filter(([id]) => id !== old);
  const next = async () => (await others()).find(([, role]) => role === "leader")?.[0];
  await expect.poll(next, { timeout: 60_000 }).toBeDefined();
  return (await next())!;
}

async function expectLayoutFits(page: Page): Promise<void> {
  for (const [width, height] of SCREENS) {
    await page.setViewportSize({ width, height });
    expect(await layoutProblems(page), `${width} by ${height}`).toEqual([]);
  }
}

test.each(DEVICES)("the leader dies, and another one takes over: %s", (_, options) =>
  withPage(
    // The phone also covers the dark theme.
    { ...options, colorScheme: options === DESKTOP ? "light" : "dark" },
    async (page) => {
      const bar = page.getByRole("region", { name: "Running cluster" });
      await bar.waitFor();
      expect(Object.keys(await rolesByNode(page))).toEqual(["1", "2", "3"]);
      const first = await nextLeader(page, "");
      await press(page, first, "Kill");
      await nextLeader(page, first);
      await expect.poll(async () => (await rolesByNode(page))[first]).toBe("down");
      await press(page, first, "Start");
      await expect.poll(async () => (await rolesByNode(page))[first], { timeout: 60_000 }).toBe("follower");
      const lastChange = bar.getByText("Last change").locator("..");
      await expect
        .poll(() => lastChange.textContent(), { timeout: 60_000 })
        .toContain(`node ${first} ended without a handover`);
      expect(await accessibilityViolations(page)).toEqual([]);
      if (options === DESKTOP) await expectLayoutFits(page);
    },
    { url, isPaused: false, drawers: [] },
  ),
);

const partitionAndStop = (url: string): Promise<void> =>
  withPage(
    DESKTOP,
    async (page) => {
      await page.getByRole("region", { name: "Running cluster" }).waitFor();
      const second = await nextLeader(page, "");
      // The isolated node stays a leader until it steps down.
      await press(page, second, "Cut off");
      const third = await nextLeader(page, second);
      await press(page, second, "Connect");
      await expect.poll(async () => (await rolesByNode(page))[second], { timeout: 60_000 }).toBe("follower");
      await press(page, third, "Stop");
      await expect.poll(async () => (await rolesByNode(page))[third], { timeout: 60_000 }).toBe("down");
      await press(page, third, "Start");
      await expect.poll(async () => (await rolesByNode(page))[third], { timeout: 60_000 }).toBe("follower");
      await openDrawers(page, ["Break it"]);
      const guarantees = page.getByRole("region", { name: "Guarantees" });
      await expect.poll(() => guarantees.innerText()).toMatch(/break none.*✓ A majority elects/s);
    },
    { url, isPaused: false },
  );

test("the page partitions, stops and restarts running servers", () => partitionAndStop(url));

test("the page also controls a service other than the key-value server", async () => {
  const [clusterUrl, stop] = await start("watch", requiredEnv("RAFTBARE_POLL"), "{id}");
  onTestFinished(async () => void (await stop()));
  await partitionAndStop(clusterUrl);
});

test("a witness stands in for a server, and the page says when that server must wait", async () => {
  const [clusterUrl, stop] = await start(
    "cluster",
    "--witness",
    "--watch",
    "--port",
    "0",
    "--dir",
    join(directory, "witness"),
  );
  onTestFinished(async () => void (await stop()));
  await withPage(
    DESKTOP,
    async (page) => {
      const status = page.getByRole("status", { name: "Witness" });
      const expectStatus = (text: string) => expect.poll(() => status.innerText(), { timeout: 60_000 }).toContain(text);
      await expectStatus("Witness 3 is idle");
      expect(await page.locator(".stage .node.witness .id").textContent()).toBe("3");
      const first = await nextLeader(page, "");
      await press(page, first, "Kill");
      const second = await nextLeader(page, first);
      await expectStatus(`Witness 3 stands in for ${first}`);
      await press(page, second, "Kill");
      await press(page, first, "Start");
      await expectStatus(`Server ${first} must wait for ${second}`);
      expect(await accessibilityViolations(page)).toEqual([]);
      await expectLayoutFits(page);
      await press(page, second, "Start");
      await expectStatus("Witness 3 is idle");
    },
    { url: clusterUrl, isPaused: false, drawers: [] },
  );
});

test("the view of a running cluster can be paused, rewound and resumed", () =>
  withPage(
    DESKTOP,
    async (page) => {
      await page.getByRole("region", { name: "Running cluster" }).waitFor();
      await nextLeader(page, "");
      await pause(page);
      const now = page.getByRole("button", { name: "Go to now" });
      await page.getByRole("button", { name: "Back by an event" }).click();
      const time = await page.locator(".timeline .value").innerText();
      // The paused view must stay where it is while new events arrive.
      await page.waitForTimeout(500);
      expect(await page.locator(".timeline .value").innerText()).toBe(time);
      await now.click();
      await expect.poll(() => page.locator(".timeline .value").innerText()).not.toBe(time);
      expect(await now.isDisabled()).toBe(true);
      await page.getByRole("button", { name: "Leave for the simulation" }).click();
      expect(await leaderId(page)).toBeDefined();
      expect(Object.keys(await rolesByNode(page))).toHaveLength(5);
    },
    { url, isPaused: false },
  ));

test("without the token, the page shows nothing and can do nothing", async () => {
  const { origin } = new URL(url);
  expect((await fetch(`${origin}/events`)).status).toBe(401);
  const body = JSON.stringify({ act: "kill", node: 1 });
  expect((await fetch(`${origin}/acts`, { method: "POST", body })).status).toBe(401);
});
