// Measures how fast the page starts and draws: `cargo xtask visualizer --measure`.

import type { Page } from "playwright-core";
import { test } from "vitest";
import { shownTime, withPage, withBrowser } from "../e2e/harness.js";

withBrowser({ isOptimising: true });

const SCREEN = { viewport: { width: 1_280, height: 720 } } as const;
const FIRST_VIEW = { hash: "", isPaused: false, drawers: [] } as const;
const SECONDS = 8;

const median = (values: readonly number[]): number => values.toSorted((one, other) => one - other)[values.length >> 1]!;

/** Measures the intervals between frames, in milliseconds, while the client sends one command per second. */
function frames(page: Page): Promise<number[]> {
  return page.evaluate(async (seconds) => {
    const client = setInterval(() => document.querySelector<HTMLElement>(".send")!.click(), 1_000);
    const times = [await new Promise(requestAnimationFrame)];
    while (times.at(-1)! < times[0]! + seconds * 1_000) times.push(await new Promise(requestAnimationFrame));
    clearInterval(client);
    return times.slice(1).map((time, at) => time - times[at]!);
  }, SECONDS);
}

test("start", async () => {
  const times: number[] = [];
  // The page is blank until it paints the stage.
  const measure = async (page: Page): Promise<void> => {
    const painted = await page.waitForFunction("performance.getEntriesByName('first-contentful-paint')[0]?.startTime");
    times.push((await painted.jsonValue()) as number);
  };
  while (times.length < 7) await withPage(SCREEN, measure, FIRST_VIEW);
  console.log(`first picture after ${median(times).toFixed(0)} ms; at most ${Math.max(...times).toFixed(0)} ms`);
});

test.each(["1/20", "1×", "10×"])("speed %s", (label) =>
  withPage(
    SCREEN,
    async (page) => {
      await page.getByLabel("Speed").selectOption({ label });
      await page.waitForTimeout(2_000);
      const before = await shownTime(page);
      const begun = performance.now();
      const gaps = await frames(page);
      const reached = ((await shownTime(page)) - before) / ((performance.now() - begun) / 1_000);
      const facts = [
        `${(gaps.length / SECONDS).toFixed(1)} frames per second`,
        `longest ${Math.max(...gaps).toFixed(0)} ms`,
      ];
      console.log(`speed ${label}: ${facts.join(", ")}, ${reached.toPrecision(2)} simulated seconds in a real one`);
    },
    FIRST_VIEW,
  ),
);
