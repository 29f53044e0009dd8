import { deflateRawSync } from "node:zlib";
import type { Page } from "playwright-core";
import { expect, test } from "vitest";
import {
  ALL_DRAWERS,
  DESKTOP,
  downloadFile,
  eventLogText,
  goToHash,
  leaderId,
  openDrawers,
  pause,
  rolesByNode,
  saveScenario,
  selectNode,
  accessibilityViolations,
  shownTime,
  stepUntil,
  needs,
  withPage,
  withBrowser,
} from "./harness.js";

withBrowser();

test("a command is replicated to all nodes, and its request is listed as committed", () =>
  withPage(DESKTOP, async (page) => {
    await page.getByRole("button", { name: "Client: propose" }).click();
    const requests = page.getByRole("region", { name: "Client requests" });
    expect(await requests.innerText()).toContain("in-progress");
    await stepUntil(page, async () => (await requests.innerText()).includes("committed"));
    expect(await eventLogText(page)).toMatch(/x = 7 is committed: a majority has stored it/);
    await stepUntil(page, async () => (await page.locator(".logs tbody .entry.committed").count()) === 15);
    const text = await saveScenario(page, "a-command");
    expect(text).toMatch(/^propose \d 1$/m);
  }));

test("each drawer names a command as the stage does, and shows the wire format on request", () =>
  withPage(DESKTOP, async (page) => {
    const region = (name: string) => page.getByRole("region", { name, exact: true });
    await page.getByRole("button", { name: "Client: propose" }).click();
    const call = region("Messages in flight").getByRole("button", { name: "x = 7" }).first();
    await stepUntil(page, async () => (await call.count()) > 0, 10);
    await call.click();
    for (const name of ["Messages in flight", "Selected node", "Client requests", "Logs"]) {
      const text = await region(name).innerText();
      expect(text).toContain("x = 7");
      expect(text).not.toContain("[cmd]");
    }
    for (const name of ["Messages in flight", "Selected node"]) {
      await region(name).getByText("Wire format").click();
      expect(await region(name).innerText()).toContain("[cmd]");
    }
  }));

test("the drawer Logs opens at the newest entries, and shows fourteen of each node without scrolling", () =>
  withPage(
    { viewport: { width: 1_280, height: 720 } },
    async (page) => {
      for (const name of ["×10", "×10", "×10"]) await page.getByRole("button", { name }).click();
      await stepUntil(page, async () => (await page.locator(".logs .entry.committed").count()) === 5 * 24);
      // WebKitGTK's invisible scroll bars lie over the last column, where they would catch the probe.
      await page.locator(".drawers, .logs .scroller").evaluateAll((boxes) => {
        for (const { style } of boxes) style.overflow = "hidden";
      });
      const seen = await page.locator(".logs .entry").evaluateAll((cells) =>
        cells.flatMap((cell) => {
          const { right, bottom } = cell.getBoundingClientRect();
          return cell.contains(document.elementFromPoint(right - 5, bottom - 5)) ? [cell.textContent] : [];
        }),
      );
      expect(seen.length).toBeGreaterThanOrEqual(5 * 14);
      expect(seen[0]).toContain("x = 36");
    },
    { drawers: ["Logs"] },
  ));

test("the demo splits a vote, and the event log explains why", () =>
  withPage(DESKTOP, async (page) => {
    await openDrawers(page, ["Break it"]);
    await page.getByLabel("Speed").selectOption({ label: "1/100" });
    await page.getByRole("button", { name: "Split the vote" }).click();
    await pause(page);
    const majorities = page.locator(".majorities");
    const isSplit = async () => (await majorities.innerText()).match(/2 of 5, 3 needed/g)?.length === 2;
    await stepUntil(
      page,
      async () => (await isSplit()) && /it already voted for \d in term 2/.test(await eventLogText(page)),
    );
    expect(await eventLogText(page)).toMatch(/both stand in term 2\. Each node has one vote in it: they may split it/);
    expect(Object.values(await rolesByNode(page)).filter((role) => role === "candidate")).toHaveLength(2);
    await saveScenario(page, "a-split-vote");
    await stepUntil(page, async () => Object.values(await rolesByNode(page)).includes("leader"), 200);
    expect(await eventLogText(page)).toMatch(
      /the votes of term 2 were split, 2 for \d and 2 for \d, so nobody had a majority/,
    );
  }));

test("a message is inspected, dropped, delayed, duplicated, held and released", () =>
  withPage(DESKTOP, async (page) => {
    await page.getByRole("button", { name: "Heartbeat now" }).click();
    const flights = page.getByRole("region", { name: "Messages in flight" });
    const items = flights.getByRole("listitem");
    const calls = items.filter({ hasText: "AppendEntriesCall" });
    await stepUntil(page, async () => (await calls.count()) === 4);
    const count = await items.count();
    await calls.first().getByRole("button").click();
    expect(await flights.innerText()).toMatch(/I lead in term 1; all up to 2 is committed/);
    await flights.getByRole("button", { name: "Duplicate" }).click();
    expect(await items.count()).toBe(count + 1);
    await flights.getByRole("button", { name: "Drop" }).click();
    expect(await items.count()).toBe(count);
    expect(await eventLogText(page)).toMatch(/A message of \d to \d was lost/);
    await calls.first().getByRole("button").click();
    await flights.getByRole("button", { name: "Hold" }).click();
    await flights.getByRole("button", { name: "Release" }).click();
    await flights.getByRole("button", { name: "Delay 50 ms" }).click();
    expect(await items.count()).toBe(count);
    await flights.getByRole("button", { name: "Deliver now" }).click();
    expect(await items.count()).toBe(count - 1);
    await page.locator(".stage .flight").last().click();
    expect(await flights.locator(".message-details").count()).toBe(1);
    await saveScenario(page, "messages-by-hand");
  }));

test("a leader restarts after a torn append, and its log is repaired", () =>
  withPage(DESKTOP, async (page) => {
    const first = await leaderId(page);
    await page.getByRole("button", { name: "×5" }).click();
    await stepUntil(page, async () => (await page.locator(".actions .storing").count()) > 0, 5);
    await page.getByLabel("stored by then:").selectOption({ label: "2 of 5 entries" });
    await page.getByRole("button", { name: "Crash", exact: true }).click();
    expect((await rolesByNode(page))[first]).toBe("down");
    const row = page.locator(".state tbody tr", { hasText: "last entry" });
    expect(await row.innerText()).toMatch(/–\s+1\/4/);
    await stepUntil(page, async () => Object.values(await rolesByNode(page)).includes("leader"));
    await page.getByRole("button", { name: "Restart from disk" }).click();
    await stepUntil(page, async () => /drops its entries|rejects entries/.test(await eventLogText(page)));
    await saveScenario(page, "a-torn-append");
  }));

test("a partition leaves a stale leader, and a link can be cut in one direction", () =>
  withPage(DESKTOP, async (page) => {
    const oldLeader = await leaderId(page);
    const network = page.getByRole("region", { name: "Network" });
    await network.getByRole("group").getByRole("button", { name: oldLeader, exact: true }).click();
    await network.getByRole("button", { name: "Split off" }).click();
    expect(await network.locator(".link.cut").count()).toBe(8);
    await stepUntil(
      page,
      async () => Object.values(await rolesByNode(page)).filter((role) => role === "leader").length === 2,
    );
    await selectNode(page, oldLeader);
    await page.getByRole("button", { name: "Propose", exact: true }).click();
    await network.getByRole("button", { name: "Mend all" }).click();
    expect(await page.locator(".stage .unreachable").count()).toBe(0);
    await stepUntil(page, async () =>
      (await page.getByRole("region", { name: "Client requests" }).innerText()).includes("rejected"),
    );
    expect(await eventLogText(page)).toMatch(new RegExp(`${oldLeader} no longer leads: it has seen the later term`));
    await network.getByRole("button", { name: "Cut 1 to 2" }).click();
    expect(await page.locator(".stage .node:has(.unreachable) .id").allTextContents()).toEqual(["2"]);
    await saveScenario(page, "a-stale-leader");
  }));

test("time is stepped by event and by action, forwards and backwards", () =>
  withPage(DESKTOP, async (page) => {
    const actionsText = (): Promise<string> => page.locator(".node-panel .actions").innerText();
    const start = await shownTime(page);
    for (let steps = 0; steps < 6; steps += 1) await page.getByRole("button", { name: "On by an event" }).click();
    const after = await shownTime(page);
    expect(after).toBeGreaterThan(start);
    const before = await actionsText();
    await page.getByRole("button", { name: "On by an action" }).click();
    await page.getByRole("button", { name: "Back by an action" }).click();
    expect(await actionsText()).toBe(before);
    for (let steps = 0; steps < 6; steps += 1) await page.getByRole("button", { name: "Back by an event" }).click();
    expect(await shownTime(page)).toBeLessThan(after);
  }));

test("acting in the past forks, and both branches are kept", () =>
  withPage(DESKTOP, async (page) => {
    const first = await leaderId(page);
    await page.getByRole("slider", { name: "Time", exact: true }).fill("500000");
    expect(await shownTime(page)).toBeCloseTo(0.5, 2);
    await selectNode(page, first);
    await page.getByRole("button", { name: "Crash", exact: true }).click();
    expect(await page.getByRole("status").innerText()).toMatch(/Its earlier version is kept as branch A/);
    expect((await rolesByNode(page))[first]).toBe("down");
    const branches = page.getByRole("navigation", { name: "Branches" });
    await branches.getByRole("button", { name: "A", exact: true }).click();
    expect((await rolesByNode(page))[first]).toBe("leader");
    await branches.getByRole("button", { name: /^B/ }).click();
    expect((await rolesByNode(page))[first]).toBe("down");
    await branches.getByRole("button", { name: "Forget branch A" }).click();
    expect(await branches.count()).toBe(0);
  }));

test("the URL holds the whole run, and reopens it", async () => {
  let hash = "";
  let logsText = "";
  await withPage(DESKTOP, async (page) => {
    await page.getByRole("button", { name: "Client: propose" }).click();
    await page.getByRole("button", { name: "On by an event" }).click();
    await expect.poll(() => page.evaluate("location.hash.length")).toBeGreaterThan(100);
    await page.getByRole("button", { name: "Copy link" }).click();
    await expect.poll(() => page.locator(".message").innerText()).toMatch(/in the clipboard|from the address bar/);
    hash = await page.evaluate("location.hash");
    logsText = await page.locator(".logs tbody").innerText();
  });
  await withPage(
    DESKTOP,
    async (page) => {
      expect(await page.locator(".logs tbody").innerText()).toBe(logsText);
      expect(await page.getByRole("button", { name: "Play", exact: true }).count()).toBe(1);
    },
    { hash },
  );
});

test("a scenario of the crate plays in the page, and an invalid address is reported", async () => {
  const text = "start 1,2,3\nfound 1 {1,2,3}\nsettle\nexpect 1 leader\npropose 1\nsettle";
  await withPage(
    DESKTOP,
    async (page) => {
      expect(await rolesByNode(page)).toEqual({ 1: "leader", 2: "follower", 3: "follower" });
      await page.getByLabel("Scenario as text").fill("fly 1");
      await page.getByRole("button", { name: "Play this text" }).click();
      expect(await page.getByRole("status").innerText()).toMatch(/cannot be played: line 1: "fly" is not a verb/);
    },
    { hash: `#text=${encodeURIComponent(text)}` },
  );
  await withPage(
    DESKTOP,
    async (page) => {
      expect(await page.locator(".headline").innerText()).toMatch(/cannot be played: the link is cut off/);
      await leaderId(page);
    },
    { hash: "#s=AAAA" },
  );
});

test("a link of 64 MB opens, a larger one is refused, and a larger run is offered as a file", () =>
  withPage(
    DESKTOP,
    async (page) => {
      // A comment would not become a part of the run.
      const textOf = (size: number) => `${"start 1\n#: seed".padEnd(size - 1)}7`;
      const linkOf = (size: number) => `#s=${deflateRawSync(textOf(size)).toString("base64url")}`;
      const status = () => page.getByRole("status").innerText();
      await goToHash(page, linkOf(64_000_001));
      await expect
        .poll(() => page.locator(".headline").innerText())
        .toMatch(/cannot be played: it is larger than 64 MB/);
      await goToHash(page, linkOf(64_000_000));
      await expect.poll(() => rolesByNode(page)).toEqual({ 1: "follower" });

      // The page adds its heading and the times.
      await page.getByRole("button", { name: "Copy link" }).click();
      await expect.poll(status).toMatch(/too large for a link. Press “Save” .* this page opens at most 64 MB/);
      const { text } = await downloadFile(page, "Save");
      expect([text.includes("\nstart 1\n"), text.length > 64_000_000]).toEqual([true, true]);
      expect(await status()).toMatch(/is saved. The simulator can replay it, but this page opens at most 64 MB/);
      expect(await page.evaluate("location.hash")).toBe(linkOf(64_000_000));
    },
    { drawers: ["Files"] },
  ));

test("a forgotten vote leads to two leaders, and a button rewinds to just before the violation", () =>
  withPage(DESKTOP, async (page) => {
    await openDrawers(page, ["Break it"]);
    await page.getByRole("button", { name: "Two leaders" }).click();
    const guarantees = page.getByRole("region", { name: "Guarantees" });
    expect(await guarantees.innerText()).toMatch(/✕ Election Safety[^✓]*\d and \d lead term 2/);
    expect(await page.locator(".explanation").innerText()).toContain("planted bug, “Forget the vote”");
    expect(await eventLogText(page)).toMatch(
      /1 leads term 2 with the votes of 1 and 3[\s\S]*2 leads term 2 with the votes of 2 and 3/,
    );
    const text = await saveScenario(page, "a-forgotten-vote");
    expect(text).toMatch(/# broken: Election Safety\n$/);
    expect(Object.values(await rolesByNode(page)).filter((role) => role === "leader")).toHaveLength(2);
    await guarantees.getByRole("button", { name: "Go to just before the first violation" }).click();
    expect(Object.values(await rolesByNode(page)).filter((role) => role === "leader")).toHaveLength(1);
    await page.getByRole("button", { name: "On by an action" }).click();
    expect(Object.values(await rolesByNode(page)).filter((role) => role === "leader")).toHaveLength(2);
    await guarantees.getByText("Skip fsync").click();
    expect(await page.getByRole("status").innerText()).toMatch(/This run has ended/);
  }));

test("members change through joint consensus, with both majorities", () =>
  withPage(DESKTOP, async (page) => {
    const members = page.getByRole("region", { name: "Members" });
    await members.getByRole("button", { name: "Add a node" }).click();
    await members.getByLabel("6", { exact: false }).first().selectOption("voter");
    const removedId = (await leaderId(page)) === "1" ? "2" : "1";
    await members.locator("label", { hasText: removedId }).getByRole("combobox").first().selectOption("none");
    await members.getByRole("button", { name: "Propose the change" }).click();
    expect(await members.innerText()).toMatch(/Joint consensus: every decision now needs both majorities/);
    const majorities = page.locator(".majorities");
    expect(await majorities.innerText()).toMatch(/old voters[\s\S]*new voters/);
    await stepUntil(page, async () => !(await majorities.innerText()).includes("old voters"), 800);
    expect(await members.locator("h2").innerText()).toContain(removedId === "1" ? "{2,3,4,5,6}" : "{1,3,4,5,6}");
    await saveScenario(page, "joint-consensus");
  }));

test("a snapshot replaces entries, and is sent to a follower that lacks them", () =>
  withPage(DESKTOP, async (page) => {
    const first = await leaderId(page);
    const other = first === "1" ? "2" : "1";
    await selectNode(page, other);
    await page.getByRole("button", { name: "Crash", exact: true }).click();
    await page.getByRole("button", { name: "×10" }).click();
    await stepUntil(page, async () =>
      (await page.getByRole("region", { name: "Client requests" }).innerText()).includes("committed"),
    );
    await selectNode(page, first);
    await page.getByRole("button", { name: "Snapshot", exact: true }).click();
    expect(await eventLogText(page)).toMatch(new RegExp(`${first} took a snapshot up to 1/12`));
    expect(await page.locator(".logs td.snapshot.edge").count()).toBe(1);
    await selectNode(page, other);
    await page.getByRole("button", { name: "Restart from disk" }).click();
    await stepUntil(page, async () => (await page.locator(".logs td.snapshot.edge").count()) === 2, 600);
    await saveScenario(page, "a-snapshot");
  }));

/** Presses a key until the shown time changes, at most 50 times. Returns the shown time. */
async function pressUntilTimeChanges(page: Page, key: string): Promise<number> {
  const start = await shownTime(page);
  for (let presses = 0; presses < 50 && (await shownTime(page)) === start; presses += 1) await page.keyboard.press(key);
  return shownTime(page);
}

test("keys step the time, select and crash a node, propose a command and fire a timer", needs("native-keys"), () =>
  withPage(DESKTOP, async (page) => {
    // Several events can share a millisecond, so a single step need not change the time.
    for (const [forward, back] of [
      ["ArrowRight", "ArrowLeft"],
      ["Shift+ArrowRight", "Shift+ArrowLeft"],
    ] as const) {
      const start = await shownTime(page);
      const end = await pressUntilTimeChanges(page, forward);
      expect(end, forward).toBeGreaterThan(start);
      expect(await pressUntilTimeChanges(page, back), back).toBeLessThan(end);
    }
    await page.keyboard.press("3");
    expect(await page.locator(".node-panel h2").innerText()).toMatch(/Node 3/);
    await page.keyboard.press("c");
    expect((await rolesByNode(page))["3"]).toBe("down");
    await page.keyboard.press("c");
    expect((await rolesByNode(page))["3"]).toBe("follower");
    await page.keyboard.press("Shift+P");
    expect(await page.getByRole("region", { name: "Client requests" }).innerText()).toContain("in-progress");
    await page.keyboard.press("t");
    expect((await rolesByNode(page))["3"], "t").toBe("candidate");
    await page.keyboard.press("Space");
    expect(await page.getByRole("button", { name: "Pause" }).count()).toBe(1);
    await page.keyboard.press("Space");
    await page.keyboard.press("Tab");
    expect(await page.evaluate("document.activeElement !== document.body")).toBe(true);
  }),
);

test.each(["light", "dark"] as const)("the %s theme has no accessibility violations", (colorScheme) =>
  withPage({ ...DESKTOP, colorScheme }, async (page) => {
    await openDrawers(page, ALL_DRAWERS);
    await page.getByRole("button", { name: "Client: propose" }).click();
    await page.getByRole("button", { name: "Heartbeat now" }).click();
    await stepUntil(page, async () => (await page.locator(".stage .flight").count()) > 0, 20);
    await page.locator(".flights li button").first().click();
    await page.getByRole("button", { name: "Cut 1 to 2" }).click();
    expect(await accessibilityViolations(page)).toEqual([]);
  }),
);
