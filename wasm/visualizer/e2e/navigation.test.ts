import type { Page } from "playwright-core";
import { expect, test } from "vitest";
import { DRAWER_TABS } from "../src/view/drawer-state.js";
import { passTime, takeOverFrames } from "./hands.js";
import { layoutProblems } from "./layout-checks.js";
import {
  PAGE_URL,
  DESKTOP,
  SHORT_PHONE,
  goToHash,
  needs,
  accessibilityViolations,
  withPage,
  withBrowser,
} from "./harness.js";

withBrowser();

/** With reduced motion, a step is at its end at once. */
const REDUCED_MOTION = { ...DESKTOP, reducedMotion: "reduce" } as const;

const button = (page: Page, name: string | RegExp) =>
  page.getByRole("button", { name, exact: typeof name === "string" });
const hash = (page: Page) => page.evaluate("location.hash");
const drawerTabs = (page: Page) => page.locator(".drawer-tabs [aria-expanded]").allTextContents();

/** Counts the visible controls, apart from glossary terms. */
const countControls = (page: Page) => page.locator(":is(button:not(.term), input, select):visible").count();

async function press(page: Page, keys: string): Promise<void> {
  for (const key of keys) await page.keyboard.press(key);
}

test("the first lesson has few controls, later lessons add those that they use, and the playground has all", () =>
  withPage(
    REDUCED_MOTION,
    async (page) => {
      const counts = [await countControls(page)];
      for (let step = 0; step < 8; step += 1) {
        await press(page, "n");
        counts.push(await countControls(page));
      }
      expect(counts).toEqual([6, 9, 8, 9, 8, 8, 8, 8, 10]);
      await goToHash(page, "#lesson=election&step=8");
      expect(await drawerTabs(page)).toEqual([]);
      await press(page, "n");
      expect(await drawerTabs(page)).toEqual(["Node"]);
      await goToHash(page, "#lesson=log-repair");
      expect(await drawerTabs(page)).toEqual(expect.arrayContaining(["Node", "Network"]));
      await button(page, "More controls").click();
      expect(await drawerTabs(page)).toEqual(DRAWER_TABS);
      await button(page, "Fewer controls").click();
      await button(page, "Leave the lesson").click();
      expect(await drawerTabs(page)).toEqual(DRAWER_TABS);
    },
    { hash: "#lesson=agreement", drawers: [] },
  ));

test("the first lesson shows a Pause button whenever the time does not stop by itself", () =>
  withPage(
    DESKTOP,
    async (page) => {
      await button(page, "Switch node 2 off").click();
      expect(await button(page, "Pause").count()).toBe(1);
      await press(page, "n");
      expect(await page.locator(".transport").count()).toBe(0);
      await page.keyboard.press("ArrowRight");
      expect(await page.locator(".timeline").count()).toBe(1);
    },
    { hash: "#lesson=agreement", drawers: [] },
  ));

test("the stage shows the count of the step, and the run of a lesson does not solve its exercise", () =>
  withPage(
    REDUCED_MOTION,
    async (page) => {
      const count = () => page.locator(".majorities").textContent();
      expect(await count()).toMatch(/x = 7.*3 of 5, a majority, not committed$/);
      await goToHash(page, "#lesson=partition&step=4");
      expect(await count()).toMatch(/x = 7.*2 of 5.*x = 8.*3 of 5/);
      await goToHash(page, "#lesson=figure-8&step=6");
      for (let event = 0; event < 3; event += 1) await page.keyboard.press("ArrowRight");
      expect(await hash(page)).toBe("#lesson=figure-8&step=6");
    },
    { hash: "#lesson=figure-8&step=4", drawers: [] },
  ));

test("the browser's Back button returns through steps and lessons, each of which has one entry", () =>
  withPage(
    REDUCED_MOTION,
    async (page) => {
      const historyLength = () => page.evaluate<number>("history.length");
      const goInHistory = async (by: number, wanted: string | RegExp): Promise<void> => {
        await page.evaluate((by) => history.go(by), by);
        await expect.poll(() => page.locator(".narration").innerText()).toMatch(wanted);
      };
      const before = await historyLength();
      await button(page, "Learn").click();
      await button(page, /Electing a leader/).click();
      await press(page, "nnbnbbnn");
      await button(page, "Leave the lesson").click();
      await press(page, "ppp");
      await expect.poll(() => hash(page)).toMatch(/^#s=/);
      expect(await historyLength()).toBe(before + 4);
      await goInHistory(-1, "3 of 9");
      await goInHistory(-1, "2 of 9");
      await goInHistory(-2, "This is Raft");
      // The paused page soon writes its URL, which can cancel a traversal that a busy browser has not finished.
      await expect.poll(() => hash(page)).toMatch(/^#s=/);
      await goInHistory(1, "1 of 9");
      expect(await historyLength()).toBe(before + 4);
    },
    { hash: "", drawers: [] },
  ));

test("a pending update of the URL does not overwrite a link that the user has followed", () =>
  withPage(
    REDUCED_MOTION,
    async (page) => {
      await page.evaluate(async () => {
        document.body.dispatchEvent(new KeyboardEvent("keydown", { key: "p", bubbles: true }));
        history.pushState(null, "", "#lesson=partition");
        // Longer than the pause after which the page writes the address. A busy browser delays the event as much.
        await new Promise((resolve) => setTimeout(resolve, 1_500));
        dispatchEvent(new HashChangeEvent("hashchange"));
      });
      expect(await hash(page)).toMatch(/^#lesson=partition/);
      expect(await page.locator(".lesson h2").innerText()).toContain("A broken network");
    },
    { drawers: [] },
  ));

test("a link opens its lesson while the simulation is playing", () =>
  withPage(
    DESKTOP,
    async (page) => {
      await button(page, "Play").click();
      // The page draws a frame between the change of the address and its event.
      await page.evaluate(async () => {
        history.pushState(null, "", "#lesson=partition");
        for (const _ of [1, 2, 3]) await new Promise(requestAnimationFrame);
        dispatchEvent(new HashChangeEvent("hashchange"));
      });
      expect(await page.locator(".lesson h2").innerText()).toContain("A broken network");
    },
    { hash: "#lesson=election&step=9", drawers: [] },
  ));

test("? lists the keyboard shortcuts, which are disabled while the list is open", needs("native-keys"), () =>
  withPage(
    REDUCED_MOTION,
    async (page) => {
      await button(page, "Next").focus();
      await press(page, "?");
      const list = page.getByRole("dialog", { name: "Keys" });
      expect(await list.innerText()).toContain("Page Down");
      expect(await accessibilityViolations(page)).toEqual([]);
      await press(page, "n");
      await page.keyboard.press("Escape");
      await page.locator("dialog").waitFor({ state: "detached" });
      expect(await hash(page)).toBe("#lesson=agreement");
      await page.keyboard.press("Enter");
      expect(await hash(page)).toBe("#lesson=agreement&step=2");
    },
    { hash: "#lesson=agreement", drawers: [] },
  ),
);

test("the focus stays near a button that disappears or is disabled", needs("native-keys"), () =>
  withPage(
    REDUCED_MOTION,
    async (page) => {
      const activate = async (name: string | RegExp, key = "Enter"): Promise<void> => {
        await button(page, name).focus();
        await page.keyboard.press(key);
      };
      const expectFocusAfter = async (name: string | RegExp, part: string, key?: string): Promise<void> => {
        await activate(name, key);
        const focused = () => page.evaluate("document.activeElement.getAttribute('aria-label')");
        await expect.poll(focused, { message: String(name), timeout: 10_000 }).toBe(part);
      };
      await expectFocusAfter("Crash the leader", "Playground");
      await expectFocusAfter("Restart", "Playground");
      await activate("Logs");
      await expectFocusAfter("Close the drawer Logs", "Drawers");
      await activate("Node");
      await expectFocusAfter("Snapshot", "Drawers", "Escape");
      await activate("Learn");
      await expectFocusAfter(/One value on three/, "Lesson");
      await press(page, "n");
      await expectFocusAfter("The code", "Lesson", "n");
      await press(page, "b");
      await expectFocusAfter("Back", "Lesson");
      await goToHash(page, "#lesson=agreement&step=9");
      await expectFocusAfter("How?", "Lesson");
      await expectFocusAfter("Play", "Lesson", "b");
      await expectFocusAfter("Leave the lesson", "Playground");
      await expectFocusAfter("Lecture", "Lesson");
    },
    { hash: "", drawers: [] },
  ),
);

test("in an exercise, the key that restarts a node resumes playback, even with reduced motion", () =>
  withPage(
    REDUCED_MOTION,
    async (page) => {
      await press(page, "1c");
      expect(await button(page, "Pause").count()).toBe(1);
      await page.getByText("Done!").waitFor();
    },
    { hash: "#lesson=agreement&step=9", drawers: [] },
  ));

test("an address with an unknown lesson says so, and offers the lessons", () =>
  withPage(
    REDUCED_MOTION,
    async (page) => {
      expect(await page.locator(".headline").innerText()).toContain("“paxos”");
      expect(await page.getByRole("navigation", { name: "Lessons" }).count()).toBe(1);
    },
    { hash: "#lesson=paxos&step=2", drawers: [] },
  ));

test("on a phone, figure 8 shows the buttons of each chosen message, and says when to start over", () =>
  withPage(
    SHORT_PHONE,
    async (page) => {
      await button(page, "Messages").click();
      for (const name of [/^1 → 2/, /^1 → 3/]) {
        await button(page, name).click();
        const isInView = await button(page, "Release").evaluate((release) => {
          const { x, y, width, height } = release.getBoundingClientRect();
          return document.elementFromPoint(x + width / 2, y + height / 2) === release;
        });
        expect(isInView, String(name)).toBe(true);
        await button(page, "Release").click();
      }
      expect(await page.locator(".explanation").innerText()).not.toContain("Start over");
      await button(page, "Switch node 1 off").click();
      expect(await page.locator(".explanation").innerText()).toContain("Start over");
    },
    { hash: "#lesson=figure-8&step=7", drawers: [] },
  ));

test("log repair labels only rejections, and Shift+Space goes back in a lecture", () =>
  withPage(
    REDUCED_MOTION,
    async (page) => {
      expect(await page.locator(".flight.reply .token").count()).toBe(3);
      await page.keyboard.press("Shift+Space");
      expect(await hash(page)).toContain("step=3");
      await goToHash(page, "#lesson=log-repair&step=6");
      expect(await page.locator(".flight.reply .token").count()).toBe(0);
    },
    { hash: "#lesson=log-repair&step=4&lecture", drawers: [] },
  ));

test("the page links the paper, and the manual only if its site names one", () =>
  withPage(
    REDUCED_MOTION,
    async (page) => {
      const target = (name: string | RegExp) => page.getByRole("link", { name }).getAttribute("href");
      expect(await page.locator("a").allTextContents()).toEqual(["Raft paper"]);
      await page.evaluate(() => document.head.insertAdjacentHTML("beforeend", '<link rel="help" href="../a.html">'));
      await button(page, "Learn").click();
      expect(await target(/^In Search of an Understandable/)).toBe(await target("Raft paper"));
      expect(await target("The manual")).toBe(new URL("../a.html", PAGE_URL).href);
    },
    { drawers: [] },
  ));

test("in a lecture, Page Down advances even while a menu in a drawer has the focus", () =>
  withPage(
    REDUCED_MOTION,
    async (page) => {
      await page.locator(".members select").first().focus();
      await page.keyboard.press("PageDown");
      expect(await hash(page)).toBe("#lesson=snapshots&lecture");
    },
    { hash: "#lesson=joint-consensus&step=8&lecture", drawers: [] },
  ));

test.each([
  ["#s=AAAA", /^The scenario cannot be played: the link is cut off/],
  ["#lesson=elec", /^There is no lesson “elec”/],
  ["#cluster=10", /^A cluster has 1 to 9 nodes/],
  [`#text=${"x".repeat(500)}`, /^The scenario cannot be played: line 1: "x+/],
])("the error of a damaged link is the headline until the user goes on (%#)", (link, error) =>
  withPage(
    SHORT_PHONE,
    async (page) => {
      const headline = page.locator(".headline");
      expect(await headline.innerText()).toMatch(error);
      // On a phone this short, the drawers' tabs scroll sideways, which the check also reports.
      expect((await layoutProblems(page)).join()).not.toMatch(/the headline|small nodes|the page scrolls/);
      // A paused page writes its run into the address after 400 ms.
      await page.waitForTimeout(1_000);
      expect([await headline.innerText(), await hash(page)]).toEqual([expect.stringMatching(error), link]);
      await button(page, "Play").click();
      await expect.poll(() => headline.innerText()).not.toMatch(error);
    },
    { hash: link, isPaused: false, drawers: [] },
  ),
);

async function expectSpaceToTogglePlay(page: Page, use: () => Promise<unknown>): Promise<void> {
  const play = page.locator(".play");
  await use();
  const before = await play.innerText();
  await page.keyboard.press("Space");
  expect(await play.innerText(), String(use)).not.toBe(before);
}

test("Space pauses or resumes after a click, and does not repeat the click", () =>
  withPage(
    DESKTOP,
    async (page) => {
      for (const use of [
        () => button(page, "Switch node 2 off").click(),
        () => button(page, "Learn").click(),
        async () => {
          await press(page, "?");
          await button(page, "Close the list of keys").click();
          await page.locator("dialog").waitFor({ state: "detached" });
        },
        () => button(page, "Show node 1").click(),
        () => button(page, "Crash").click(),
      ])
        await expectSpaceToTogglePlay(page, use);
      expect(await button(page, /^Switch node \d on/).count()).toBe(2);
    },
    { drawers: [] },
  ));

test("Space pauses or resumes after a tap", needs("touch"), () =>
  withPage(
    { ...DESKTOP, hasTouch: true },
    async (page) => {
      await expectSpaceToTogglePlay(page, () => button(page, "Switch node 3 off").tap());
      expect(await button(page, "Switch node 3 on").count()).toBe(1);
    },
    { drawers: [] },
  ),
);

test("Space presses a button that Tab has reached after a click", needs("native-keys"), () =>
  withPage(
    DESKTOP,
    async (page) => {
      await expectSpaceToTogglePlay(page, () => button(page, "Logs").click());
      await page.keyboard.press("Tab");
      await page.keyboard.press("Space");
      expect(await button(page, "Messages").getAttribute("aria-expanded")).toBe("true");
    },
    { drawers: [] },
  ),
);

test.each(["#lesson=agreement", "#lesson=agreement&step=5&lecture", "#lesson=figure-8&step=6&lecture"])(
  "at %s, the headline follows the user's own run, which Space pauses and “Again” leaves",
  (link) =>
    withPage(
      DESKTOP,
      async (page) => {
        const headline = page.locator(".headline");
        const scripted = await headline.innerText();
        for (const id of [2, 3, 4])
          if ((await button(page, `Switch node ${id} off`).count()) > 0)
            await button(page, `Switch node ${id} off`).click();
        expect(await headline.innerText()).toContain("there is no majority");
        await page.keyboard.press("Space");
        expect(await button(page, "Play").count()).toBe(1);
        await button(page, "Again").click();
        expect([await headline.innerText(), await hash(page)]).toEqual([scripted, link]);
      },
      { hash: link, drawers: [] },
    ),
);

test.each([
  ["", "Crash the leader"],
  ["#lesson=agreement&step=5", "Switch node 1 off"],
])("with reduced motion, the page says that it waits for Play (%#)", (link, action) =>
  withPage(
    REDUCED_MOTION,
    async (page) => {
      await button(page, action).click();
      expect(await page.locator(".explanation").innerText()).toContain("Press Play");
    },
    { hash: link, drawers: [] },
  ),
);

test("the first lesson is one Tab from “Learn”, and a second Enter closes the list", needs("native-keys"), () =>
  withPage(
    REDUCED_MOTION,
    async (page) => {
      await button(page, "Learn").focus();
      // Both ways to close the list give the focus back to “Learn”.
      for (const key of ["Enter", "Escape", "Enter", "Enter"]) await page.keyboard.press(key);
      expect(await page.locator(".lesson, .lessons").count()).toBe(0);
      for (const key of ["Enter", "Tab", "Enter"]) await page.keyboard.press(key);
      expect(await hash(page)).toBe("#lesson=agreement");
    },
    { drawers: [] },
  ),
);

test("a link still works if an application has escaped its fragment", () =>
  withPage(
    REDUCED_MOTION,
    async (page) => {
      expect(await page.locator(".narration").innerText()).toContain("3 of 9");
      expect(await hash(page)).toBe("#lesson=election&step=3");
    },
    { hash: `#${encodeURIComponent("lesson=election&step=3")}`, drawers: [] },
  ));

test.each(["", "&lecture"])("a step that a click on a message has paused can go on to its end (%#)", (lecture) =>
  withPage(
    DESKTOP,
    async (page) => {
      await takeOverFrames(page);
      await press(page, "n");
      await page.locator(".flight").first().dispatchEvent("click");
      expect(await button(page, "Play").count()).toBe(1);
      await button(page, "Play").dispatchEvent("click");
      await passTime(page, 10_000);
      expect(await page.locator(".stage .node .cell").count()).toBe(2);
      expect(await hash(page)).toBe(`#lesson=agreement&step=3${lecture}`);
    },
    { hash: `#lesson=agreement&step=2${lecture}`, drawers: [] },
  ),
);

test("in a lecture, the full stop pauses and resumes a step, but does not start the next one", () =>
  withPage(
    DESKTOP,
    async (page) => {
      const entries = page.locator(".stage .node .cell");
      await takeOverFrames(page);
      for (const key of ["n", "."]) await press(page, key);
      await passTime(page, 10_000);
      expect([await button(page, "Play").count(), await entries.count()]).toEqual([1, 1]);
      for (const _ of ["resumes", "does nothing"]) {
        await press(page, ".");
        await passTime(page, 10_000);
        expect([await hash(page), await entries.count()]).toEqual(["#lesson=agreement&step=3&lecture", 2]);
      }
    },
    { hash: "#lesson=agreement&step=2&lecture", drawers: [] },
  ));

test("a lesson stops at the end of a step, however its time has started", () =>
  withPage(
    DESKTOP,
    async (page) => {
      const expectRestAt = async (step: number) => {
        await passTime(page, 20_000);
        expect([await hash(page), await button(page, "Pause").count()]).toEqual([`#lesson=agreement&step=${step}`, 0]);
      };
      await takeOverFrames(page);
      await button(page, "Next").focus();
      await button(page, "Next").dispatchEvent("click", { detail: 1 });
      await expectRestAt(2);
      await page.keyboard.press("Space");
      await expectRestAt(3);
      await button(page, "Switch node 3 off").dispatchEvent("click");
      await button(page, "A").dispatchEvent("click");
      await expectRestAt(3);
    },
    { hash: "#lesson=agreement", drawers: [] },
  ));

test("with reduced motion, Space after a step still lets the time pass", () =>
  withPage(
    REDUCED_MOTION,
    async (page) => {
      await takeOverFrames(page);
      await page.keyboard.press("Space");
      expect([await hash(page), await button(page, "Pause").count()]).toEqual(["#lesson=election&step=3", 1]);
    },
    { hash: "#lesson=election&step=2", drawers: [] },
  ));

test("the button Play plays several steps, until the user chooses a step", () =>
  withPage(
    DESKTOP,
    async (page) => {
      const shownStep = async () => Number.parseInt(await page.locator(".lesson .count").innerText(), 10);
      await takeOverFrames(page);
      await button(page, "Play").dispatchEvent("click");
      await passTime(page, 20_000);
      const reached = await shownStep();
      expect(reached).toBeGreaterThan(4);
      for (const key of "bbbn") await press(page, key);
      await passTime(page, 20_000);
      expect(await shownStep()).toBe(reached - 2);
    },
    { hash: "#lesson=election", drawers: [] },
  ));

test("after the last step, one click on Play begins the exercise", () =>
  withPage(
    DESKTOP,
    async (page) => {
      await button(page, "Play").click();
      expect(await hash(page)).toBe("#lesson=election&step=9");
    },
    { hash: "#lesson=election&step=8", drawers: [] },
  ));

test("a pause does not move the stage of a lecture", () =>
  withPage(
    DESKTOP,
    async (page) => {
      const stageBox = () => page.locator(".stage-panel").boundingBox();
      await takeOverFrames(page);
      await press(page, "n");
      const before = await stageBox();
      await press(page, ".");
      expect([await button(page, "Play").count(), await stageBox()]).toEqual([1, before]);
    },
    { hash: "#lesson=election&step=5&lecture", drawers: [], keepsViewport: true },
  ));

test.each([
  ["The code", ".drawers pre"],
  ["Learn", ".lessons h2"],
])("after a click into the text of “%s”, Space does not leave the step", (opener, text) =>
  withPage(
    DESKTOP,
    async (page) => {
      await button(page, opener).click();
      await page.locator(text).click();
      await page.keyboard.press("Space");
      expect(await hash(page)).toBe("#lesson=agreement&step=2");
    },
    { hash: "#lesson=agreement&step=2", drawers: [] },
  ),
);
