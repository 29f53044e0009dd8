import type { Page } from "playwright-core";
import { expect, test } from "vitest";
import { LESSONS } from "../src/lessons/index.js";
import { SCREENS, hiddenAfter } from "./sight.js";
import { ALL_DRAWERS, DEVICES, IS_LONG, goTo, visit, withBrowser } from "./tools.js";

withBrowser();

/** The lowest and the narrowest screen show all lessons. The others do so in a long run. */
const lessonsAt = (width: number, height: number) =>
  IS_LONG || height === 720 || width === 390 ? LESSONS : LESSONS.slice(0, 3);

test.each(SCREENS)(
  "at %i by %i, no step of a lesson or a lecture hides a node, the log or the sentence",
  (width, height) =>
    visit(
      { viewport: { width, height }, reducedMotion: "reduce" },
      async (page) => {
        const hidden = await hiddenAfter(page);
        for (const { name, steps } of lessonsAt(width, height)) {
          await goTo(page, `#lesson=${name}`);
          // Forwards as a lesson, and backwards as a lecture.
          hidden.push(
            ...(await hiddenAfter(page, ["", ...steps.map(() => "n"), "b", "l", "n", ...steps.map(() => "b")])),
          );
          expect(await page.evaluate("location.hash")).toBe(`#lesson=${name}&lecture`);
        }
        expect(hidden).toEqual([]);
      },
      { hash: "", drawers: [] },
    ),
);

test("the measurement notices a stage that is covered, or pushed out of the window", () =>
  visit(
    { viewport: { width: 1_280, height: 720 } },
    async (page) => {
      expect(await hiddenAfter(page)).toEqual([]);
      await page
        .locator(".transport")
        .evaluate(({ style }) => Object.assign(style, { position: "relative", top: "-120px" }));
      expect((await hiddenAfter(page)).join()).toContain("is covered");
      await page.locator(".page").evaluate(({ style }) => (style.height = "900px"));
      expect((await hiddenAfter(page)).join()).toMatch(/is outside.*the page scrolls/);
    },
    { drawers: [] },
  ));

/** The positions of the page's parts. */
function places(page: Page): Promise<string[]> {
  return page.locator("section, .node .band").evaluateAll((parts) =>
    parts.map((part) => {
      const { left, top, width, height } = part.getBoundingClientRect();
      return `${part.getAttribute("aria-label")}: ${left},${top} ${width}x${height}`;
    }),
  );
}

test.each(DEVICES)("on %s nothing moves while heartbeats come and go, so every button can be pressed", (_, options) =>
  visit(
    options,
    async (page) => {
      const before = await places(page);
      const flights = new Set<boolean>();
      for (let steps = 0; steps < 30; steps += 1) {
        await page.keyboard.press("ArrowRight");
        expect(await places(page)).toEqual(before);
        flights.add((await page.locator(".stage .flight").count()) > 0);
      }
      expect(flights).toEqual(new Set([true, false]));
    },
    { drawers: ALL_DRAWERS },
  ),
);
