// The browser's Back button, and the address of a run.

import type { Page } from "playwright-core";
import { expect, test } from "vitest";
import { DESKTOP, PAGE_URL, drop, pause, withBrowser, withPage } from "./harness.js";
import { REDUCED_MOTION, button, hash, press } from "./lesson-page.js";

withBrowser();

const goInHistory = (page: Page, by: number) => page.evaluate((by) => history.go(by), by);
const stage = (page: Page) => page.locator(".stage").getAttribute("aria-label");

test.each(["nnnb", "nnnnbb"])(
  "after the keys %s of a lesson, the browser's Back goes to a still earlier step",
  (keys) =>
    withPage(
      REDUCED_MOTION,
      async (page) => {
        const step = () => page.locator(".lesson .count").innerText();
        await press(page, keys);
        expect(await step()).toBe("3 of 9");
        await goInHistory(page, -1);
        await expect.poll(step).toBe("2 of 9");
        await goInHistory(page, 1);
        await expect.poll(step).toBe("3 of 9");
      },
      { hash: "#lesson=election", drawers: [] },
    ),
);

test.each([
  ["Two leaders", (page: Page) => button(page, "Two leaders").click()],
  ["Calm cluster", (page: Page) => button(page, "Calm cluster").click()],
  ["New cluster of", (page: Page) => page.getByLabel("New cluster of").selectOption("2")],
  ["a lesson", (page: Page) => button(page, /Electing a leader/).click()],
  ["a recording", (page: Page) => drop(page, { "one.jsonl": '{"at":1,"node":1,"did":"start"}' })],
  ["a file", (page: Page) => drop(page, { "one.txt": "start 1" })],
])("Back returns to the run that %s has discarded", (_, discard) =>
  withPage(
    REDUCED_MOTION,
    async (page) => {
      await button(page, "Learn").click();
      // While the page plays, its address does not have the run.
      await page.getByLabel("Speed").selectOption({ index: 1 });
      await button(page, "Play").click();
      await press(page, "2c4c");
      const before = await stage(page);
      await discard(page);
      await expect.poll(() => stage(page)).not.toBe(before);
      await goInHistory(page, -1);
      await expect.poll(() => stage(page)).toBe(before);
    },
    { drawers: ["Setup", "Break it"] },
  ),
);

test.each(["Start over", "Next lesson", "Leave the lesson"])(
  "Back returns to the attempt that “%s” has discarded",
  (name) =>
    withPage(
      REDUCED_MOTION,
      async (page) => {
        const headline = () => page.locator(".headline").innerText();
        await press(page, "2s");
        expect(await headline()).toContain("Done!");
        await button(page, name).click();
        expect(await headline()).not.toContain("Done!");
        await goInHistory(page, -1);
        await expect.poll(headline).toContain("Done!");
      },
      { hash: "#lesson=snapshots&step=7", drawers: [] },
    ),
);

test("the address of a run that is too long for it does not pass for a link", () =>
  withPage(
    DESKTOP,
    async (page) => {
      await expect.poll(() => hash(page)).toMatch(/^#s=/);
      await drop(page, { "long.txt": `start 1,2\n${"#: seed 1\n".repeat(20_000)}` });
      await expect.poll(() => page.locator(".stage .node").count()).toBe(2);
      await pause(page);
      await expect.poll(() => hash(page)).toMatch(/^#kept$/);
      const other = await page.context().newPage();
      await other.goto(PAGE_URL + (await hash(page)));
      expect(await other.locator(".headline").innerText()).toContain("Copy link");
      await page.reload();
      await expect.poll(() => page.locator(".stage .node").count()).toBe(2);
    },
    { drawers: [] },
  ));
