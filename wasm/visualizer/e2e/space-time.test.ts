import type { Page } from "playwright-core";
import { expect, test } from "vitest";
import {
  DESKTOP,
  PHONE,
  leaderId,
  needs,
  accessibilityViolations,
  shownTime,
  stepUntil,
  withPage as withPlainPage,
  withBrowser,
} from "./harness.js";

withBrowser();

const withPage: typeof withPlainPage = (options, body) =>
  withPlainPage(options, body, { drawers: ["Node", "Events", "Messages", "Diagram"] });
const diagram = (page: Page) => page.getByRole("region", { name: "Space-time", exact: true });
const viewport = (page: Page) => diagram(page).getByRole("group", { name: /^Space-time diagram/ });
const caption = (page: Page) => diagram(page).locator(".caption");

/** Opens the list and reads it. */
async function eventListText(page: Page): Promise<string> {
  const summary = diagram(page).getByText("The same as a list");
  if ((await diagram(page).getByRole("list", { name: "Events in sight" }).count()) === 0) await summary.click();
  return diagram(page).getByRole("list", { name: "Events in sight" }).innerText();
}

test.each([
  ["desktop", DESKTOP],
  ["phone", PHONE],
])("the diagram and its list mark lost, duplicated and late messages: %s", (_, options) =>
  withPage(options, async (page) => {
    await page.getByRole("button", { name: "Heartbeat now" }).click();
    const flights = page.getByRole("region", { name: "Messages in flight" });
    const calls = flights.getByRole("listitem").filter({ hasText: "AppendEntriesCall" });
    await stepUntil(page, async () => (await calls.count()) === 4, 40);
    await calls.nth(0).getByRole("button").click();
    await flights.getByRole("button", { name: "Duplicate" }).click();
    await flights.getByRole("button", { name: "Drop" }).click();
    await calls.nth(1).getByRole("button").click();
    await flights.getByRole("button", { name: "Delay 50 ms" }).click();
    const isLate = async () => /late\)/.test(await eventListText(page));
    await stepUntil(page, isLate, 60);
    const text = await eventListText(page);
    expect(text).toMatch(/\(sent at [\d.]+ s, lost at [\d.]+ s\)/);
    expect(text).toMatch(/, doubled\)/);
    const drawn = await viewport(page).locator("svg text").allTextContents();
    expect(drawn).toEqual(expect.arrayContaining(["lost", "late", "×2"]));
    expect(await page.evaluate("document.documentElement.scrollWidth")).toBe(options.viewport.width);
    expect(await accessibilityViolations(page)).toEqual([]);
  }),
);

test("hovering over a message in the diagram highlights it on the stage, and a click seeks to it", () =>
  withPage(DESKTOP, async (page) => {
    const end = await shownTime(page);
    await viewport(page).scrollIntoViewIfNeeded();
    const box = (await viewport(page).locator("svg").boundingBox())!;
    expect(await page.locator(".stage .highlight").count()).toBe(0);
    // Move the pointer down until it is over a message.
    let y = box.y + 20;
    const isPointing = async (): Promise<boolean> => (await page.locator(".stage path.highlight").count()) === 1;
    for (; y < box.y + 340 && !(await isPointing()); y += 3) await page.mouse.move(box.x + box.width * 0.4, y);
    expect(await isPointing()).toBe(true);
    expect(await caption(page).innerText()).toMatch(/^[\d.]+ s: \d to \d: .*\(sent at /);
    expect(await viewport(page).locator('polyline[stroke="var(--accent)"][stroke-width="3"]').count()).toBe(1);
    await page.mouse.down();
    await page.mouse.up();
    const clickedTime = await shownTime(page);
    expect(clickedTime).toBeLessThan(end);
    expect(await caption(page).innerText()).toContain(`${clickedTime.toFixed(3)} s: `);
    await page.mouse.move(5, 5);
    expect(await page.locator(".stage .highlight").count()).toBe(0);
  }));

test("hovering over a message on the stage highlights it in the diagram", () =>
  withPage(DESKTOP, async (page) => {
    await stepUntil(page, async () => (await page.locator(".stage .flight").count()) > 0, 40);
    await page.locator(".stage .flight").last().hover();
    await expect
      .poll(() => viewport(page).locator('polyline[stroke="var(--accent)"][stroke-width="3"]').count())
      .toBe(1);
    expect(await caption(page).innerText()).toMatch(/lost or under way|arrived at|lost at/);
  }));

test.each([
  ["desktop", DESKTOP],
  ["phone", PHONE],
])("focusing a listed message or event highlights it without a layout shift: %s", (_, options) =>
  withPage(options, async (page) => {
    await page.getByRole("button", { name: "Heartbeat now" }).click();
    const flights = page.getByRole("region", { name: "Messages in flight" });
    // Wait for a button: an empty list also has an item, which says that it is empty.
    const buttons = flights.getByRole("listitem").getByRole("button");
    await stepUntil(page, async () => (await buttons.count()) > 0, 20);
    expect(await page.locator(".stage .highlight").count()).toBe(0);
    const height = (): Promise<number> => page.evaluate("document.documentElement.scrollHeight");
    const before = await height();
    await buttons.first().focus();
    await expect.poll(() => page.locator(".stage path.highlight").count()).toBe(1);
    expect(await height()).toBe(before);
    await page.getByRole("log").getByRole("button").first().focus();
    await expect.poll(() => caption(page).innerText()).toMatch(/knows up to index|leads term|\d to \d/);
    await page.getByRole("button", { name: "Play", exact: true }).focus();
    await expect.poll(() => page.locator(".stage .highlight").count()).toBe(0);
  }),
);

test("the arrow keys select an event, and Enter seeks to it", () =>
  withPage(DESKTOP, async (page) => {
    await viewport(page).focus();
    await page.keyboard.press("ArrowUp");
    const last = await caption(page).innerText();
    await page.keyboard.press("ArrowUp");
    const before = await caption(page).innerText();
    expect(Number.parseFloat(before)).toBeLessThanOrEqual(Number.parseFloat(last));
    await page.keyboard.press("ArrowDown");
    expect(await caption(page).innerText()).toBe(last);
    expect(await caption(page).getAttribute("aria-live")).toBe("polite");
    for (let press = 0; press < 6; press += 1) await page.keyboard.press("ArrowUp");
    const wanted = Number.parseFloat(await caption(page).innerText());
    await page.keyboard.press("Enter");
    expect(await shownTime(page)).toBeCloseTo(wanted, 3);
    await page.keyboard.press("Escape");
    expect(await caption(page).innerText()).toMatch(/^Point at a node or message/);
  }));

test("the filters hide nodes and kinds of messages", () =>
  withPage(DESKTOP, async (page) => {
    const first = await leaderId(page);
    await diagram(page).getByText("Show", { exact: true }).click();
    const before = await eventListText(page);
    expect(before).toMatch(/I lead in term 1/);
    await diagram(page).getByRole("checkbox", { name: "heartbeats" }).uncheck();
    await diagram(page).getByRole("checkbox", { name: "answers" }).uncheck();
    expect(await eventListText(page)).not.toMatch(/I lead in term 1|My log agrees/);
    await diagram(page).getByRole("checkbox", { name: "heartbeats" }).check();
    await diagram(page)
      .getByRole("checkbox", { name: `node ${first}` })
      .uncheck();
    expect(await eventListText(page)).not.toMatch(/I lead in term 1/);
    expect(await diagram(page).locator(".node-labels text").allTextContents()).not.toContain(first);
  }));

test("tapping a listed event seeks to it", needs("touch"), () =>
  withPage(PHONE, async (page) => {
    await eventListText(page);
    const item = diagram(page).getByRole("list", { name: "Events in sight" }).getByRole("button").first();
    const wanted = Number.parseFloat(await item.innerText());
    await item.tap();
    expect(await shownTime(page)).toBeCloseTo(wanted, 3);
  }),
);

test("a long time range is drawn on a canvas, and scrolling back stops following the time", () =>
  withPage(DESKTOP, async (page) => {
    await page.getByLabel("Speed").selectOption({ label: "10×" });
    await page.getByRole("button", { name: "Play", exact: true }).click();
    await expect.poll(() => shownTime(page), { timeout: 60_000 }).toBeGreaterThan(20);
    await page.getByRole("button", { name: "Pause" }).click();
    const zoomOut = diagram(page).getByRole("button", { name: "More time in sight" });
    while (await zoomOut.isEnabled()) await zoomOut.click();
    expect(await viewport(page).locator("canvas").count()).toBe(1);
    const paintedPixels = `(() => {
      const canvas = document.querySelector(".diagram-viewport canvas");
      const { data } = canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height);
      return data.filter((value, at) => at % 4 === 3 && value > 0).length;
    })()`;
    expect(await page.evaluate(paintedPixels)).toBeGreaterThan(10_000);
    const zoomIn = diagram(page).getByRole("button", { name: "Less time in sight" });
    for (let press = 0; press < 4; press += 1) await zoomIn.click();
    expect(await viewport(page).locator("svg").count()).toBe(1);
    expect(await diagram(page).getByRole("button", { name: "Follow now" }).getAttribute("aria-pressed")).toBe("true");
    await viewport(page).evaluate((element) => (element.scrollTop = 0));
    await expect
      .poll(() => diagram(page).getByRole("button", { name: "Follow now" }).getAttribute("aria-pressed"))
      .toBe("false");
    expect(await eventListText(page)).toMatch(/^0\.000 s \d starts\./);
    await diagram(page).getByRole("button", { name: "Follow now" }).click();
    expect(await viewport(page).evaluate((element) => element.scrollTop)).toBeGreaterThan(1_000);
  }));
