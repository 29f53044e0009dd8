import type { Page } from "playwright-core";
import { expect, test } from "vitest";
import {
  DESKTOP,
  DEVICES,
  eventLogText,
  leaderId,
  optionsPanel,
  rolesByNode,
  saveScenario,
  selectNode,
  accessibilityViolations,
  stepUntil,
  withPage,
  withBrowser,
} from "./harness.js";

withBrowser();

const network = (page: Page) => page.getByRole("region", { name: "Network" });

async function isolate(page: Page, id: string): Promise<void> {
  await network(page).getByRole("group").getByRole("button", { name: id, exact: true }).click();
  await network(page).getByRole("button", { name: "Split off" }).click();
}

test.each(DEVICES)("on %s, an isolated follower starts a pre-vote, and does not depose the leader", (name, device) =>
  withPage(device, async (page) => {
    const leader = await leaderId(page);
    const follower = leader === "2" ? "3" : "2";
    await optionsPanel(page)
      .getByLabel(/Stable leadership/)
      .check();
    expect(await optionsPanel(page).innerText()).toMatch(/5\s+stable leadership, 8 timeouts/);
    await isolate(page, follower);
    await selectNode(page, follower);
    const panel = page.locator(".node-panel h2");
    await stepUntil(page, async () => (await panel.innerText()).includes("pre-candidate"));
    expect(await page.locator(".stage .node.pre-candidate .role").innerHTML()).toContain("pre-candidate");
    expect(await eventLogText(page)).toContain(`${follower} asks who would vote for it in term 2`);
    await network(page).getByRole("button", { name: "Mend all" }).click();
    await stepUntil(page, async () => (await rolesByNode(page))[follower] === "follower");
    expect(await leaderId(page)).toBe(leader);
    expect(await page.evaluate("document.documentElement.scrollWidth")).toBe(device.viewport.width);
    expect(await accessibilityViolations(page)).toEqual([]);
    await saveScenario(page, `stable-leadership-on-${name.replaceAll(" ", "-")}`);
  }),
);

test("an isolated leader steps down, and the scenario saves the chosen number of timeouts", () =>
  withPage(DESKTOP, async (page) => {
    const leader = await leaderId(page);
    await optionsPanel(page)
      .getByLabel(/Stable leadership/)
      .check();
    await optionsPanel(page)
      .getByLabel(/steps down after/)
      .selectOption("4");
    await isolate(page, leader);
    await stepUntil(page, async () => (await rolesByNode(page))[leader] !== "leader");
    expect(await eventLogText(page)).toContain(`${leader} no longer leads: no majority has answered it for too long`);
    const text = await saveScenario(page, "a-silent-leader");
    expect(text).toMatch(/^options \* stable 4$/m);
  }));

test('a node with the option "Never leads" starts no election', () =>
  withPage(DESKTOP, async (page) => {
    const follower = (await leaderId(page)) === "2" ? "3" : "2";
    await optionsPanel(page)
      .getByRole("combobox")
      .first()
      .selectOption({ label: `node ${follower}` });
    await optionsPanel(page)
      .getByLabel(/Never leads/)
      .check();
    await selectNode(page, follower);
    await page.getByRole("button", { name: "Time out now" }).click();
    expect((await rolesByNode(page))[follower]).toBe("follower");
    await optionsPanel(page)
      .getByLabel(/Never leads/)
      .uncheck();
    await page.getByRole("button", { name: "Time out now" }).click();
    expect((await rolesByNode(page))[follower]).toBe("candidate");
    await saveScenario(page, "never-leads");
  }));

test("a node with a campaign delay sits out three timeouts", () =>
  withPage(DESKTOP, async (page) => {
    const follower = (await leaderId(page)) === "2" ? "3" : "2";
    await optionsPanel(page)
      .getByLabel(/Campaign delay/)
      .check();
    await selectNode(page, follower);
    for (const role of ["follower", "follower", "follower", "candidate"]) {
      await page.getByRole("button", { name: "Time out now" }).click();
      expect((await rolesByNode(page))[follower]).toBe(role);
    }
  }));

test.each(DEVICES)("on %s, a leader transfers its leadership", (name, device) =>
  withPage(device, async (page) => {
    const leader = await leaderId(page);
    const target = leader === "4" ? "5" : "4";
    await selectNode(page, leader);
    await page
      .getByRole("group", { name: "Transfer leadership to" })
      .getByRole("button", { name: target, exact: true })
      .click();
    await stepUntil(page, async () => (await rolesByNode(page))[target] === "leader");
    expect(await eventLogText(page)).toContain(
      `${target} stands for election in term 2: ${leader} transfers leadership to it`,
    );
    await saveScenario(page, `hand-over-on-${name.replaceAll(" ", "-")}`);
  }),
);
