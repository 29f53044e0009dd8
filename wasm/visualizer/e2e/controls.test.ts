import type { Page } from "playwright-core";
import { expect, test } from "vitest";
import { type Hand, chooseFromOpenMenu, finger, keyboard, mouse, passTime, takeOverFrames } from "./hands.js";
import {
  ALL_DRAWERS,
  DESKTOP,
  IS_LONG,
  PHONE,
  needs,
  rolesByNode,
  shownTime,
  withBrowser,
  withPage,
} from "./harness.js";
import { Visitor } from "./visitor.js";

withBrowser();

/** The controls that leave the simulation as it is. Each other control must be used in {@link TOUR}. */
const VIEW_ONLY = [
  /^Header: (Learn|Lecture|Keys|Colours)/,
  /^(Drawers|Open drawers|Space-time|Recordings): /,
  /^Time: (Play|Pause|Speed|(Back|On) by an)/,
  /^Scenario: (Copy link|Copy text|Save|Show|Scenario as text)$/,
  /: (Wire format|N\.N s)$/,
  /^Branches: N\b/,
  /^Guarantees: Go to just before/,
];

const timeSlider = (page: Page) => page.getByRole("slider", { name: "Time", exact: true });
const roleMenu = (page: Page, id: number) => page.locator(".members select").nth(id - 1);
const optionBox = (page: Page, name: string) => page.getByRole("checkbox", { name });
const nodeButton = (page: Page, group: string, id: number) =>
  page.getByRole("group", { name: group }).getByRole("button", { name: String(id) });
const roles = async (page: Page) => Object.values(await rolesByNode(page));
const tickCount = (page: Page) => page.locator(".options input:checked").count();

/** Watches until the leader's next heartbeats have just left. */
async function awaitHeartbeats(visitor: Visitor): Promise<void> {
  await visitor.play();
  await visitor.watchUntil(".flight.heartbeat", /^$/, 100);
  await visitor.watchUntil(".flight.heartbeat", /I lead/, 50);
}

const TOUR: Record<string, (visitor: Visitor, page: Page) => Promise<void>> = {
  async stage(visitor) {
    await visitor.begin();
    await visitor.press("Send x = 7");
    await visitor.press("Let the client send a command");
    expect(await visitor.text(".call text")).toBe("x = 7 …\nx = 8 …");
    await visitor.press("Switch node 1 off", /^crash 1$/);
    await visitor.press("Switch node 1 on", /^restart 1$/);
    await visitor.press("Crash the leader", /^crash 5$/);
    await visitor.press("Restart", /^restart 5$/);
    await visitor.press("Show node 3");
    await visitor.press("Time out now", /^timeout 3$/);
  },

  async node(visitor, page) {
    await visitor.begin("Node");
    await visitor.press("Heartbeat now", /^timeout 5$/);
    await visitor.press("Read", /^read 5$/);
    await visitor.press("Snapshot", /^snapshot 5$/);
    await visitor.press("Freeze the disk", /^#: stick 5$/);
    await visitor.press("Propose", /^propose 5 1$/);
    await visitor.press("×5", /^propose 5 5$/);
    await visitor.press(nodeButton(page, "Transfer leadership to", 4), /^transfer 5 4$/);
    await visitor.choose(page.getByLabel("stored by then"), "3 of 6 entries");
    await visitor.press("Crash", /^tear 5 3$/);
    await visitor.press("Thaw the disk", /^#: unstick 5$/);
    await visitor.press("… without its last entry", /^restart 5 t1 .*cmd\*2/);
    await visitor.press(nodeButton(page, "Select a node", 1));
    await visitor.press("Crash", /^crash 1$/);
    await visitor.press("Restart from disk", /^restart 1$/);
  },

  async logs(visitor) {
    await visitor.begin("Logs");
    await visitor.press("Client: propose", /^propose 5 1$/);
    await visitor.press("×10", /^propose 5 10$/);
  },

  async messages(visitor, page) {
    await visitor.begin("Messages");
    await awaitHeartbeats(visitor);
    const heartbeatTo = (id: number) => page.getByRole("button", { name: `5 → ${id} heartbeat` });
    await visitor.press(heartbeatTo(1));
    await visitor.press("Delay 50 ms", /^#: arrive 5->1 next [56]\d{4}$/);
    await visitor.press("Hold", /^hold 5->1 next$/);
    await visitor.press("Release", /^release 5->1 next$/);
    await visitor.press("Duplicate", /^duplicate 5->1 next$/);
    await visitor.press("Drop", /^lose 5->1 next$/);
    await visitor.press(heartbeatTo(1));
    await visitor.press("Deliver now", /^deliver 5->1 next$/);
  },

  async links(visitor, page) {
    await visitor.begin("Network");
    await visitor.press("Cut 1 to 3", /^cut 1->3$/);
    await visitor.press("Mend 1 to 3", /^mend 1->3$/);
    await visitor.press(nodeButton(page, "One side of the partition", 4));
    await visitor.press("Split off", /^cut 4->1,2,3,5$/);
    await visitor.press("Mend all", /^mend$/);
  },

  async sliders(visitor, page) {
    await visitor.begin("Network");
    const initial = await visitor.text(".settings .value");
    for (const [name, line] of [
      ["Latency", /^#: latency /],
      ["Loss", /^#: loss /],
      ["Time to store", /^#: disk /],
      ["Heartbeat every", /^#: heartbeat /],
      ["Election timeout from", /^#: election /],
      ["Election timeout to", /^#: election /],
    ] as const) {
      await visitor.slide(page.getByRole("slider", { name }), "max", line);
    }
    expect(await visitor.text(".settings .value")).toBe("200 ms\n100 %\n300 ms\n300 ms\n1000 ms\n2000 ms");
    expect(await shownTime(page)).toBeGreaterThan(1.02);
    await visitor.slide(timeSlider(page), "min");
    expect(await visitor.text(".settings .value")).toBe(initial);
    await visitor.slide(page.getByRole("slider", { name: "Loss" }), "max", /^#: loss /);
    await visitor.press("Forget branch B");
    expect(await visitor.text(".settings .value")).toBe(initial);
  },

  async options(visitor, page) {
    await visitor.begin("Setup");
    const editedNode = page.getByRole("combobox", { name: "Options of" });
    await visitor.choose(editedNode, "node 1");
    await visitor.press(optionBox(page, "Never leads"), /^options 1 never-leads$/);
    await visitor.choose(editedNode, "all nodes");
    expect(await tickCount(page)).toBe(0);
    expect(await visitor.text(".options label:has(:indeterminate) b")).toBe("Never leads");
    await visitor.press(optionBox(page, "Report events"), /^options 1 never-leads events$/);
    await visitor.press(optionBox(page, "Stable leadership"), /^options 3 stable 8 events$/);
    await visitor.choose(page.getByLabel("steps down after"), "16", /^options 3 stable 16 events$/);
    await visitor.press(optionBox(page, "Campaign delay"), /^options 3 .*campaign-delay 3/);
    await visitor.press(optionBox(page, "Reject followers"), /^options 3 .*refuses-lost-tail/);
    await visitor.press(optionBox(page, "Asynchronous storage"), /^options 3 .*asynchronous/);
    await visitor.press("Add a node", /^start 6$/);
    expect(await tickCount(page)).toBe(5);
    await visitor.press(optionBox(page, "Asynchronous storage"), /^options 3 (?!.*asynchronous)/);
    expect(await visitor.text(".options li")).toContain("asynchronous storage until it restarts");
    await visitor.choose(roleMenu(page, 1), "not a member");
    await visitor.choose(page.getByLabel("New cluster of"), "3 nodes");
    expect(await roles(page)).toHaveLength(3);
    expect(await tickCount(page)).toBe(0);
    expect(await roleMenu(page, 1).inputValue()).toBe("voter");
  },

  async "frozen disk"(visitor, page) {
    await visitor.begin("Node", "Setup");
    await visitor.press("Freeze the disk");
    await visitor.press(optionBox(page, "Asynchronous storage"));
    expect(await visitor.text(".message")).toMatch(/^Node 5 .* frozen/);
    expect(await tickCount(page)).toBe(0);
  },

  async members(visitor, page) {
    await visitor.begin("Setup");
    await visitor.choose(roleMenu(page, 1), "non-voter");
    await visitor.press("Propose the change", /^config 5 \{1,2,3,4,5\}->\{2,3,4,5\}$/);
    await visitor.watchUntil(".cluster h2 small", /^\{2,3,4,5\}$/);
    expect(await visitor.text(".cluster")).toContain("Still to come: node 1 becomes a non-voter");
    await visitor.press("Propose the change", /^config 5 \{2,3,4,5\}\+\{1\}$/);
    expect(await visitor.text(".cluster")).not.toContain("Still to come");
    await visitor.slide(timeSlider(page), "min");
    expect(await roleMenu(page, 1).inputValue()).toBe("voter");
  },

  async witness(visitor, page) {
    await visitor.begin("Setup");
    await visitor.choose(page.getByLabel("New cluster of"), "2 servers and a witness");
    await visitor.press("Show node 3");
    await visitor.press("Crash", /^crash 3$/);
    await visitor.press("Restart from disk", /^restart 3$/);
  },

  async bugs(visitor, page) {
    await visitor.begin("Break it");
    for (const [name, line] of [
      ["Forget the vote", /^flaw \* VoteNotStored$/],
      ["Skip fsync", /^flaw \* AppendNotSynced$/],
      ["Win one vote short", /^flaw \* OneVoteShort$/],
      ["Commit old terms", /^flaw \* CommitsOldTerms$/],
      ["Vote for the longer log", /^flaw \* ComparesOnlyIndexes$/],
      ["None", /^flaw \* -$/],
    ] as const) {
      await visitor.press(page.getByRole("radio", { name }), line);
    }
    await visitor.press("Split the vote");
    expect(await roles(page)).toEqual(["candidate", "candidate", "follower", "follower", "down"]);
    await visitor.press("Two leaders");
    expect(await roles(page)).toEqual(["leader", "leader", "follower"]);
    // This run has ended, so it takes no other bug.
    await visitor.press(page.getByRole("radio", { name: "None" }));
    expect(await visitor.text(".break-it label:has(:checked) b")).toBe("Forget the vote");
    await visitor.press("Calm cluster");
    expect(await visitor.text(".break-it label:has(:checked) b")).toBe("None");
  },

  async scenario(visitor, page) {
    await visitor.begin("Files");
    await page.getByLabel("Scenario as text").fill("start 1,2");
    await visitor.press("Play this text");
    expect(await roles(page)).toEqual(["follower", "follower"]);
  },
};

function withVisitor<H extends Hand>(
  newHand: (page: Page) => Promise<H>,
  body: (visitor: Visitor, page: Page, hand: H) => Promise<void>,
): Promise<void> {
  const visit = async (page: Page): Promise<void> => {
    await takeOverFrames(page);
    const hand = await newHand(page);
    await body(new Visitor(page, hand), page, hand);
  };
  return withPage(Object.is(newHand, finger) ? PHONE : DESKTOP, visit, { drawers: [] });
}

for (const hand of [mouse, finger, keyboard]) {
  test(
    `each control that changes the simulation works by ${hand.name} while the page plays`,
    needs("devtools"),
    ({ skip }) => {
      skip(hand !== mouse && !IS_LONG, "slow: set RAFTBARE_LONG=1");
      return withVisitor(hand, async (visitor, page) => {
        for (const visit of Object.values(TOUR)) await visit(visitor, page);
        if (hand !== keyboard) {
          await visitor.begin();
          await awaitHeartbeats(visitor);
          await visitor.press(page.locator(".flight", { hasText: "5 to 3" }));
          expect(await visitor.text(".message-details b")).toBe("5 → 3");
        }
        await visitor.begin(...ALL_DRAWERS);
        await visitor.lookAround();
        const unused = [...visitor.seen].filter(
          (kind) => !visitor.used.has(kind) && !VIEW_ONLY.some((pattern) => pattern.test(kind)),
        );
        expect(unused, "add these controls to TOUR or VIEW_ONLY").toEqual(
          hand === keyboard ? ["The cluster: a message"] : [],
        );
      });
    },
  );
}

test("a message is picked although the mouse follows it", needs("devtools"), () =>
  withVisitor(mouse, async (visitor, page, hand) => {
    await visitor.begin();
    await awaitHeartbeats(visitor);
    await hand.drag(page.locator(".flight", { hasText: "5 to 3" }), { x: 30, y: 0 });
    expect(await visitor.text(".message-details b")).toBe("5 → 3");
  }),
);

test("a drag into the past and back returns to the present, with the same node selected", needs("devtools"), () =>
  withVisitor(mouse, async (visitor, page) => {
    await visitor.begin("Setup");
    await visitor.press("Add a node");
    await visitor.press("Show node 6");
    // The run now ends between two steps of the slider.
    await visitor.press("On by an event");
    const selected = '[aria-label="Select a node"] [aria-pressed=true]';
    await visitor.slide(timeSlider(page), "min");
    expect(await visitor.text(selected)).toBe("1");
    await visitor.slide(timeSlider(page), "max");
    expect.soft(await visitor.text(".timeline .end")).toBe("now");
    expect(await visitor.text(selected)).toBe("6");
  }),
);

test("the diagram closes without an exception while it scrolls, and leaves no highlight", () =>
  withVisitor(mouse, async (visitor, page) => {
    await visitor.begin("Diagram");
    await page.locator(".diagram-viewport").press("ArrowUp");
    await passTime(page);
    expect(await page.locator(".stage .highlight").count()).toBe(1);
    await page.getByLabel("Close the drawer Diagram").evaluate(async (close: HTMLElement) => {
      dispatchEvent(new Event("test-frame"));
      await Promise.resolve();
      close.click();
      // The browser reports the frame's scrolling before it reports sizes.
      await new Promise((resolve) => new ResizeObserver(resolve).observe(document.body));
    });
    expect.soft(await page.locator(".stage .highlight").count()).toBe(0);
  }));

test("a finger that scrolls does nothing to a message or a slider", needs("touch"), () =>
  withVisitor(finger, async (visitor, page, hand) => {
    await visitor.begin("Network");
    await awaitHeartbeats(visitor);
    await hand.drag(page.locator(".flight", { hasText: "5 to 3" }), { x: 0, y: -80 });
    const swipedAt = await shownTime(page);
    await hand.drag(page.getByRole("slider", { name: "Loss" }), { x: 0, y: -80 });
    expect(await visitor.text(".message-details")).toBe("");
    expect(await visitor.text(".settings .value")).toContain("\n0 %");
    expect(await shownTime(page)).toBeGreaterThan(swipedAt);
  }),
);

test("keys reach a message through its drawer, and each size of a new cluster", needs("devtools"), () =>
  withVisitor(keyboard, async (visitor, page) => {
    await visitor.begin("Messages", "Setup");
    await page.getByLabel("Close the drawer Messages").focus();
    for (const key of ["Tab", "Tab", "Enter"]) {
      await page.keyboard.press(key);
      await passTime(page, 1_000);
    }
    expect(await visitor.text(".message-details b")).toMatch(/^\d → \d$/);

    await page.getByLabel("New cluster of").press("ArrowDown");
    await chooseFromOpenMenu(page.getByLabel("New cluster of"), "3 nodes");
    expect(await roles(page)).toHaveLength(3);
    await optionBox(page, "Never leads").press("?");
    expect(await visitor.text("dialog h2")).toBe("Keys");
  }),
);

test("a held message waits where it is, and continues from there", () =>
  withVisitor(mouse, async (visitor, page, hand) => {
    await visitor.begin("Messages");
    await awaitHeartbeats(visitor);
    const message = page.locator(".flights li", { has: page.getByRole("button", { pressed: true }) });
    const progress = () => message.locator("meter").evaluate(({ value }: HTMLMeterElement) => value);
    await visitor.press(page.getByRole("button", { name: "5 → 1 heartbeat" }));
    await visitor.press("Hold");
    const atHold = await progress();
    await passTime(page, 1_000);
    expect(await progress()).toBe(atHold);
    await hand.press(page.getByRole("button", { name: "Release" }));
    expect(await progress()).toBeCloseTo(atHold);
  }));

test("a role that is not yet proposed outlasts a rewind and a new branch", needs("devtools"), () =>
  withVisitor(mouse, async (visitor, page, hand) => {
    await visitor.begin("Setup");
    await visitor.choose(roleMenu(page, 1), "not a member");
    await visitor.press("Back by an event");
    await hand.press(page.getByRole("button", { name: "Add a node" }));
    expect(await visitor.text(".message")).toContain("kept as branch A");
    await visitor.choose(roleMenu(page, 6), "voter");
    await visitor.press("Propose the change", /^config 5 \{1,2,3,4,5\}->\{2,3,4,5,6\}$/);
  }),
);

test("the chosen point of a crash outlasts its drawer, and the actions before it", needs("devtools"), () =>
  withVisitor(mouse, async (visitor, page) => {
    await visitor.begin("Node");
    await visitor.press("Freeze the disk");
    await visitor.press("×5");
    await visitor.choose(page.getByLabel("stored by then"), "2 of 5 entries");
    await visitor.press("Close the drawer Node");
    await visitor.press("Node");
    await visitor.press("Crash", /^tear 5 2$/);
  }),
);

test("Space resumes a page that the list of messages has paused", needs("native-keys"), () =>
  withVisitor(keyboard, async (visitor, page) => {
    await visitor.begin("Messages");
    await awaitHeartbeats(visitor);
    await page.getByLabel("Close the drawer Messages").press("Tab");
    expect(await visitor.text(".play")).toContain("Play");
    await page.keyboard.press("Space");
    expect(await visitor.text(".play")).toContain("Pause");
  }),
);

test("a right click on the time slider does not pause", needs("devtools"), () =>
  withVisitor(mouse, async (visitor, page) => {
    await visitor.begin();
    await timeSlider(page).click({ button: "right" });
    expect(await visitor.text(".play")).toContain("Pause");
  }),
);
