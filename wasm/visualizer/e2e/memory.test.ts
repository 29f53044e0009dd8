import { expect, test } from "vitest";
import { ALL_DRAWERS, DESKTOP, IS_LONG, leaderId, openDrawers, needs, withPage, withBrowser } from "./harness.js";

withBrowser({ isOptimising: true });

const MINUTES = IS_LONG ? 10 : 1;
/** The simulated seconds at which the page is measured. */
const BEGIN = 60;
const END = BEGIN + 60 * MINUTES;
/** Limit for the growth of the heap. The history of the run is in typed arrays, which do not count. */
const MAX_BYTES = IS_LONG ? 4_000_000 : 2_000_000;

test(`${60 * MINUTES} simulated seconds leave no nodes, listeners or memory behind`, needs("devtools"), () =>
  withPage(DESKTOP, async (page) => {
    await openDrawers(page, ALL_DRAWERS);
    const session = await page.context().newCDPSession(page);
    const heapBytes = async (): Promise<number> => {
      await session.send("HeapProfiler.collectGarbage");
      return (await session.send("Runtime.getHeapUsage")).usedSize;
    };
    const measure = async (): Promise<{ nodes: number; listeners: number; bytes: number }> => {
      // A task of the paused page can make megabytes of garbage between a collection and the reading after it.
      const bytes = Math.min(await heapBytes(), await heapBytes(), await heapBytes());
      const { nodes, jsEventListeners } = await session.send("Memory.getDOMCounters");
      return { nodes, listeners: jsEventListeners, bytes };
    };
    const run = async (until: number): Promise<void> => {
      await page.getByLabel("Speed").selectOption({ label: "10×" });
      await page.getByRole("button", { name: "Play", exact: true }).click();
      const passed = async (): Promise<boolean> =>
        Number.parseFloat(await page.locator(".timeline .value").innerText()) >= until;
      await expect.poll(passed, { timeout: 500_000, interval: 250 }).toBe(true);
      await page.getByRole("button", { name: "Pause" }).click();
    };
    await run(BEGIN);
    const before = await measure();
    await run(END);
    const after = await measure();
    console.log("before", before, "after", after);
    expect(after.nodes).toBeLessThan(before.nodes * 1.2 + 200);
    expect(after.listeners).toBeLessThan(before.listeners * 1.2 + 20);
    expect(after.bytes - before.bytes).toBeLessThan(MAX_BYTES);
    await leaderId(page);
  }),
);
