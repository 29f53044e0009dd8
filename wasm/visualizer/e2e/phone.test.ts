import { expect, test } from "vitest";
import {
  PHONE,
  eventLogText,
  pause,
  rolesByNode,
  accessibilityViolations,
  shownTime,
  stepUntil,
  needs,
  withPage,
  withBrowser,
} from "./harness.js";

withBrowser();

test("two taps split a vote, and the event log explains why", needs("touch"), () =>
  withPage(PHONE, async (page) => {
    await page.getByRole("button", { name: "Break it" }).tap();
    await page.getByLabel("Speed").selectOption({ label: "1/100" });
    await page.getByRole("button", { name: "Split the vote" }).tap();
    await pause(page);
    await stepUntil(page, async () => /it already voted for \d in term 2/.test(await eventLogText(page)));
    expect(Object.values(await rolesByNode(page)).filter((role) => role === "candidate")).toHaveLength(2);
  }),
);

test("a node is tapped, crashed and brought back", needs("touch"), () =>
  withPage(PHONE, async (page) => {
    await page.locator(".stage .shape").nth(2).tap();
    expect(await page.locator(".node-panel h2").innerText()).toMatch(/Node 3/);
    await page.getByRole("button", { name: "Crash", exact: true }).tap();
    expect((await rolesByNode(page))["3"]).toBe("down");
    await page.getByRole("button", { name: "Restart from disk" }).tap();
    expect((await rolesByNode(page))["3"]).toBe("follower");
    const before = await shownTime(page);
    await page.getByRole("button", { name: "Back by an event" }).tap();
    expect(await shownTime(page)).toBeLessThanOrEqual(before);
  }),
);

test("the page has no accessibility violations on a phone", () =>
  withPage(PHONE, async (page) => {
    expect(await accessibilityViolations(page)).toEqual([]);
  }));
