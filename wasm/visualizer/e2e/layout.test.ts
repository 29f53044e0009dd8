import type { Page } from "playwright-core";
import { expect, test } from "vitest";
import { LESSONS } from "../src/lessons/index.js";
import { SCREENS, layoutProblems } from "./layout-checks.js";
import { ALL_DRAWERS, DEVICES, IS_LONG, PHONE, goToHash, withPage, withBrowser } from "./harness.js";

withBrowser();

/** All lessons are checked on the 720p projector and the phone. Other screens get three, except in a long run. */
const lessonsAt = (width: number, height: number) =>
  IS_LONG || height === 720 || Math.min(width, height) === 390 ? LESSONS : LESSONS.slice(0, 3);

test.each(SCREENS)(
  "at %i by %i, no step of a lesson or a lecture hides a node, the log or the headline",
  (width, height) =>
    withPage(
      { viewport: { width, height }, reducedMotion: "reduce" },
      async (page) => {
        const problems = await layoutProblems(page);
        for (const { name, steps } of lessonsAt(width, height)) {
          await goToHash(page, `#lesson=${name}`);
          // Forwards as a lesson, and backwards as a lecture.
          problems.push(
            ...(await layoutProblems(page, ["", ...steps.map(() => "n"), "b", "l", "n", ...steps.map(() => "b")])),
          );
          // At this pace, WebKit refuses changes of the address for some seconds.
          await expect.poll(() => page.evaluate("location.hash")).toBe(`#lesson=${name}&lecture`);
          expect(await page.evaluate("[innerWidth, innerHeight]"), "the measured size").toEqual([width, height]);
        }
        expect(problems).toEqual([]);
      },
      { hash: "", drawers: [], keepsViewport: true },
    ),
);

test.each([20, 120, 1_020])("on a phone, the indexes of %i entries touch neither each other nor a title", (count) => {
  const text = `start 1\nfound 1 {1}\nsettle\n${"propose 1\n".repeat(count)}settle`;
  return withPage(
    PHONE,
    async (page) => {
      const indexes = await page.locator(".column-headers text").allTextContents();
      expect(Number(indexes.at(-2))).toBeGreaterThanOrEqual(count);
      expect(await layoutProblems(page)).toEqual([]);
    },
    { hash: `#text=${encodeURIComponent(text)}`, drawers: [] },
  );
});

test.each(["1", "1,2", "1,2,3,4", "1,2,3,4,5", "1,2,3,4,5,6"])(
  "on a phone, the title of a pre-candidate that cannot hear %s fits on the stage",
  (peers) => {
    const cluster = `start 1,2,3,4,5,6,7\ncreate 1 {1,2,3,4,5,6,7}\nsettle\n${"timeout 2\n".repeat(10)}settle`;
    const text = `${cluster}\noptions * stable 8\ncut 7<->${peers}\ntimeout 7,7`;
    return withPage(
      PHONE,
      async (page) => {
        const title = page.locator(".stage .node .title").last();
        expect(await title.textContent()).toMatch(/pre-candidate.*term 11.*cut/);
        expect(await layoutProblems(page)).toEqual([]);
      },
      { hash: `#text=${encodeURIComponent(text)}`, drawers: [] },
    );
  },
);

test("the layout check detects a stage that is covered, or pushed out of the window", () =>
  withPage(
    { viewport: { width: 1_280, height: 720 } },
    async (page) => {
      expect(await layoutProblems(page)).toEqual([]);
      await page
        .locator(".transport")
        .evaluate(({ style }) => Object.assign(style, { position: "relative", top: "-120px" }));
      expect((await layoutProblems(page)).join()).toContain("is covered");
      await page.locator(".page").evaluate(({ style }) => (style.height = "900px"));
      expect((await layoutProblems(page)).join()).toMatch(/is outside.*the page scrolls/);
    },
    { drawers: [] },
  ));

test("in a lecture, the log has over 40% of the width, and seven entries keep their captions", () =>
  withPage(
    { viewport: { width: 1_920, height: 1_080 } },
    async (page) => {
      const log = page.locator(".node.leader .log");
      expect(await log.evaluate((element) => element.getBoundingClientRect().width)).toBeGreaterThan(0.4 * 1_920);
      expect((await log.locator("text").allTextContents()).join(" ")).toMatch(/^nodes 1–3 term 1 .* term 2 .* term 3$/);
    },
    { hash: "#lesson=witness&step=8&lecture", drawers: [], keepsViewport: true },
  ));

test("the code has room for 70 characters, and opens at its marked lines", () =>
  withPage(
    { viewport: { width: 1_280, height: 720 } },
    async (page) => {
      await page.getByRole("button", { name: "The code" }).click();
      const marks = page.locator(".code mark");
      const boxes = await marks.evaluateAll((all) => all.map((mark) => mark.getBoundingClientRect().toJSON()));
      expect(boxes[0].width).toBeGreaterThan(70 * 7.2);
      expect(boxes[0].top).toBeGreaterThan(150);
      expect(boxes.at(-1).bottom).toBeLessThan(600);
    },
    // The marked lines of this step are far below the first screenful.
    { hash: "#lesson=snapshots&step=3", drawers: [] },
  ));

/** The positions of the page's parts. */
function boundingBoxes(page: Page): Promise<string[]> {
  return page.locator("section, .node .row-background").evaluateAll((elements) =>
    elements.map((element) => {
      const { left, top, width, height } = element.getBoundingClientRect();
      return `${element.getAttribute("aria-label")}: ${left},${top} ${width}x${height}`;
    }),
  );
}

test.each(DEVICES)("on %s, heartbeats cause no layout shift", (_, options) =>
  withPage(
    options,
    async (page) => {
      const before = await boundingBoxes(page);
      const flights = new Set<boolean>();
      for (let steps = 0; steps < 30; steps += 1) {
        await page.keyboard.press("ArrowRight");
        expect(await boundingBoxes(page)).toEqual(before);
        flights.add((await page.locator(".stage .flight").count()) > 0);
      }
      expect(flights).toEqual(new Set([true, false]));
    },
    { drawers: ALL_DRAWERS },
  ),
);
