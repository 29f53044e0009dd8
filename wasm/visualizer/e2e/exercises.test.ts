// The verdicts of exercises on the page. `test/exercises.test.ts` has a right and a wrong answer to each of them.

import type { Page } from "playwright-core";
import { expect, test } from "vitest";
import { passTime, takeOverFrames } from "./hands.js";
import { DESKTOP, PAGE_URL, SHORT_PHONE, withBrowser, withPage } from "./harness.js";
import { REDUCED_MOTION, button, hash, press } from "./lesson-page.js";

withBrowser();

const narration = async (page: Page) => (await page.locator(".narration-text").innerText()).replaceAll("\u00A0", " ");
const at = (link: string) => ({ hash: `#lesson=${link}`, drawers: [] });

/** Uses no key, because WebKit's driver cannot move a slider with one. */
async function rewind(page: Page): Promise<void> {
  const slider = page.getByRole("slider", { name: "Time" });
  await slider.fill((await slider.getAttribute("min"))!);
}

test("“Done!” stands only while the goal holds: not after a rewind, and not after the run has left it", () =>
  withPage(
    DESKTOP,
    async (page) => {
      await takeOverFrames(page);
      await press(page, "3t");
      await button(page, "Play").dispatchEvent("click");
      await passTime(page, 3_000);
      expect(await narration(page)).toMatch(/^✓ Done!/);
      await press(page, "c");
      expect(await narration(page)).toMatch(/^There is no leader.*You have solved the exercise/s);
      await rewind(page);
      expect(await narration(page)).toMatch(/^Your turn/);
    },
    at("election&step=9"),
  ));

test("going back in time solves no exercise", () =>
  withPage(
    REDUCED_MOTION,
    async (page) => {
      for (let event = 0; event < 12; event += 1) await page.keyboard.press("ArrowLeft");
      expect(await narration(page)).toMatch(/^Your turn/);
      expect(await page.evaluate("localStorage.length")).toBe(0);
    },
    at("replication&step=8"),
  ));

test("an action at the end of the last step is the user's own run, and the exercise follows untouched", () =>
  withPage(
    REDUCED_MOTION,
    async (page) => {
      const stageBox = () => page.locator(".stage-panel").boundingBox();
      const before = await stageBox();
      await press(page, "2");
      expect(await page.locator(".stage .node.selected .id").textContent()).toBe("2");
      await press(page, "c");
      expect([await hash(page), await stageBox()]).toEqual(["#lesson=election&step=8&lecture", before]);
      await page.keyboard.press("ArrowRight");
      expect(await narration(page)).toMatch(/^Your turn/);
      expect(await button(page, "Switch node 2 off").count()).toBe(1);
    },
    { ...at("election&step=8&lecture"), keepsViewport: true },
  ));

test("an exercise that can no longer be solved says so, until the user goes back in time", () =>
  withPage(
    DESKTOP,
    async (page) => {
      await takeOverFrames(page);
      for (const name of ["2 off", "1 on", "3 on"]) await button(page, `Switch node ${name}`).dispatchEvent("click");
      await passTime(page, 20_000);
      expect(await narration(page)).toContain("Press “Start over”");
      await page.keyboard.press("+");
      await rewind(page);
      expect(await narration(page)).not.toContain("Start over");
    },
    at("agreement&step=9"),
  ));

test("an exercise that waits for a stalled timer says so", () =>
  withPage(
    REDUCED_MOTION,
    async (page) => {
      await button(page, "Switch node 1 off").click();
      expect(await narration(page)).toContain("timers are stalled");
    },
    at("log-repair&step=99"),
  ));

test("a double click on “Next” does not skip the exercise", () =>
  withPage(
    REDUCED_MOTION,
    async (page) => {
      for (const detail of [1, 2]) await page.locator(".next").dispatchEvent("click", { detail });
      expect(await hash(page)).toBe("#lesson=replication&step=8");
    },
    at("replication&step=7"),
  ));

test("“Start over” leaves no branch behind", () =>
  withPage(
    SHORT_PHONE,
    async (page) => {
      for (const _ of [1, 2, 3])
        for (const name of ["Switch node 1 off", "Start over"]) await button(page, name).click();
      expect(await page.locator(".branches").count()).toBe(0);
    },
    at("figure-8&step=7"),
  ));

test("the progress of two tabs adds up", () =>
  withPage(
    REDUCED_MOTION,
    async (page) => {
      const other = await page.context().newPage();
      await other.goto(`${PAGE_URL}#lesson=agreement&step=9`);
      await button(other, "Switch node 1 on").click();
      await other.getByText("Done!").waitFor();
      await page.bringToFront();
      await press(page, "2s");
      await page.getByText("Done!").waitFor();
      await page.reload();
      await button(page, "Learn").click();
      expect(await page.getByText("✓ done", { exact: false }).count()).toBe(2);
    },
    at("snapshots&step=7"),
  ));

test.each([
  [320, 568],
  [740, 340],
])("at %i by %i, the hint and the button that it names are in view", (width, height) =>
  withPage(
    { ...SHORT_PHONE, viewport: { width, height } },
    async (page) => {
      for (const name of ["How?", /^Show “/]) await button(page, name).click();
      const isInView = (element: Element) => {
        const { left, top, bottom } = element.getClientRects()[0]!;
        return [top + 2, bottom - 2].every((y) => element.contains(document.elementFromPoint(left + 12, y)));
      };
      const parts = [page.locator(".hint"), button(page, "Time out now")];
      expect(await Promise.all(parts.map((part) => part.evaluate(isInView)))).toEqual([true, true]);
    },
    at("election-restriction&step=99"),
  ),
);
