import { expect, test } from "vitest";
import { PHONE, events, pause, roles, problems, shownTime, stepUntil, needs, visit, withBrowser } from "./tools.js";

withBrowser();

test("a vote is split with two taps, and the reason is read", needs("touch"), () =>
  visit(PHONE, async (page) => {
    await page.getByRole("button", { name: "Break it" }).tap();
    await page.getByRole("button", { name: "Split the vote" }).tap();
    await pause(page);
    await stepUntil(page, async () => /it already voted for \d in term 2/.test(await events(page)));
    expect(Object.values(await roles(page)).filter((role) => role === "candidate")).toHaveLength(2);
  }),
);

test("a node is tapped, crashed and brought back", needs("touch"), () =>
  visit(PHONE, async (page) => {
    await page.locator(".stage .shape").nth(2).tap();
    expect(await page.locator(".node-panel h2").innerText()).toMatch(/Node 3/);
    await page.getByRole("button", { name: "Crash", exact: true }).tap();
    expect((await roles(page))["3"]).toBe("down");
    await page.getByRole("button", { name: "Restart from disk" }).tap();
    expect((await roles(page))["3"]).toBe("follower");
    const before = await shownTime(page);
    await page.getByRole("button", { name: "Back by an event" }).tap();
    expect(await shownTime(page)).toBeLessThanOrEqual(before);
  }),
);

test("axe finds nothing", () =>
  visit(PHONE, async (page) => {
    expect(await problems(page)).toEqual([]);
  }));
