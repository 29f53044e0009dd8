import { mkdirSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type { Page } from "playwright-core";
import { expect, test } from "vitest";
import {
  DESKTOP,
  PHONE,
  downloadFile,
  drop,
  leaderId,
  openDrawers,
  rolesByNode,
  accessibilityViolations,
  shownTime,
  stepEvents,
  requiredEnv,
  withPage,
  withBrowser,
} from "./harness.js";

withBrowser();

/** Replicates an entry and crashes a follower, so that a recording has several kinds of events. */
async function replicateAndCrash(page: Page): Promise<void> {
  const first = await leaderId(page);
  await page.getByRole("button", { name: "Client: propose" }).click();
  await stepEvents(page, 20);
  const other = first === "1" ? "2" : "1";
  await page.getByRole("group", { name: "Select a node" }).getByRole("button", { name: other, exact: true }).click();
  await page.getByRole("button", { name: "Crash", exact: true }).click();
  await stepEvents(page, 10);
}

/** The content of the space-time diagram and the logs. */
async function renderedState(page: Page): Promise<unknown> {
  await page.mouse.move(0, 0);
  const plot = await page
    .locator(".diagram-viewport svg > *")
    .evaluateAll((all) => all.map((element) => `${element.getAttribute("points") ?? ""}${element.textContent}`));
  // A recording has no commands, so this compares each entry's node, position and colour.
  const logs = await page
    .locator(".logs td.entry")
    .evaluateAll((cells: HTMLElement[]) =>
      cells.map(({ dataset, title, classList }) => [dataset.node, title.split(":")[0], classList[1]]),
    );
  return { plot, logs, roles: await rolesByNode(page) };
}

test.each([
  ["desktop", DESKTOP],
  ["phone", PHONE],
])("an exported recording renders like its run, and is read-only: %s", (device, options) =>
  withPage(options, async (page) => {
    await openDrawers(page, ["Diagram"]);
    await replicateAndCrash(page);
    const before = await renderedState(page);
    const end = await shownTime(page);
    const { file, text } = await downloadFile(page, "JSON lines");
    expect(file).toBe("recording.jsonl");
    // `raftbare-kv check` reads it afterwards.
    const directory = requiredEnv("RAFTBARE_SCENARIOS");
    mkdirSync(directory, { recursive: true });
    writeFileSync(join(directory, file), text);
    const events = text
      .trimEnd()
      .split("\n")
      .map((line) => JSON.parse(line) as { at: number; did: string });
    expect(events.map(({ did }) => did)).toEqual(
      expect.arrayContaining(["start", "timeout", "send", "receive", "propose", "crash"]),
    );
    expect(Math.abs(events.at(-1)!.at / 1e6 - end)).toBeLessThan(0.1);
    const path = join(tmpdir(), `raftbare-${device}-recording.jsonl`);
    writeFileSync(path, text);
    await page.getByLabel("Recording as a file").setInputFiles(path);
    const bar = page.getByRole("region", { name: "Recording", exact: true });
    await bar.waitFor();
    expect(await bar.innerText()).toMatch(/recording.jsonl: \d+ events of 5 nodes/);
    await expect.poll(() => bar.innerText()).toMatch(/show 1\d of 13 rules of Raft, and break none/);
    expect(await renderedState(page)).toEqual(before);

    // The time controls work as in a simulation.
    await page.getByRole("button", { name: "Back by an event" }).click();
    expect(await shownTime(page)).toBeLessThanOrEqual(end);
    await page.getByRole("slider", { name: "Time", exact: true }).fill("400000");
    expect(await shownTime(page)).toBeCloseTo(0.4, 2);
    expect(Object.values(await rolesByNode(page))).toContain("leader");
    await page.getByRole("button", { name: "Play", exact: true }).click();
    await expect.poll(() => shownTime(page)).toBeGreaterThan(0.4);
    await page.getByRole("button", { name: "Pause" }).click();
    // The controls that change a run are disabled.
    const propose = page.getByRole("button", { name: "Client: propose" });
    expect(await propose.isDisabled()).toBe(true);
    await page.locator("h1").click();
    await page.keyboard.press("c");
    expect(await page.getByRole("status").innerText()).toMatch(/A recording can be watched, not changed/);
    expect(await accessibilityViolations(page)).toEqual([]);
    await bar.getByRole("button", { name: "Back to the simulation" }).click();
    expect(await renderedState(page)).toEqual(before);
    expect(await propose.isEnabled()).toBe(true);
  }),
);

test("a scenario is dropped on the page, in UTF-16 with Windows line ends", () =>
  withPage(DESKTOP, async (page) => {
    // Chromium itself recognises UTF-16 that has a byte-order mark.
    const text = "start 1,2,3\r\nfound 1 {1,2,3}\r\nsettle\r\n";
    await drop(page, { "scenario.raft": Buffer.from(text, "utf16le") });
    const status = page.getByRole("status");
    await expect.poll(() => status.innerText()).toMatch(/The scenario has opened at its end/);
    expect(await rolesByNode(page)).toEqual({ 1: "leader", 2: "follower", 3: "follower" });
    await drop(page, { "scenario.txt": Buffer.from("start 1\n# Größe\n", "latin1") });
    await expect.poll(() => status.innerText()).toMatch(/line 2: this is not UTF-8: save the file as UTF-8/);
  }));

test("recordings are dropped on the page, and an invalid file is rejected with the number of the line", () =>
  withPage(DESKTOP, async (page) => {
    const status = page.getByRole("status");
    const start = '{"at":1,"node":1,"did":"start"}\n';
    await drop(page, { "right.jsonl": start, "broken.jsonl": `${start}{"at":2}\n` });
    await expect.poll(() => status.innerText()).toMatch(/^broken.jsonl cannot be shown: line 2: "node" must be/);
    const lines = [
      '{"at":0,"node":7,"did":"start","board":"pico","now":"7 follower t1 vote - commit 0 snapshot {} log 0/0[config({7,8})]"}',
      '{"at":900,"node":7,"did":"timeout","now":"7 candidate t2 vote 7 commit 0 snapshot {} log 0/0[config({7,8})]"}',
      '{"at":1000,"node":7,"did":"send","to":8,"message":"7 t2 #1 RequestVoteCall last 0/1"}',
      '{"at":1500,"node":8,"did":"overheated"}',
    ];
    await drop(page, { "8.jsonl": lines.pop()!, "7.jsonl": Buffer.from(lines.join("\r\n"), "utf16le") });
    await expect.poll(() => status.innerText()).toMatch(/The recording has opened at its end/);
    expect(await rolesByNode(page)).toEqual({ 7: "candidate", 8: "unknown" });
    expect(await page.getByRole("log").innerText()).toMatch(/8: overheated\.[\s\S]*7 stands for election in term 2/);
  }));

test("a log for ShiViz has its regular expression and clocks", () =>
  withPage(DESKTOP, async (page) => {
    await replicateAndCrash(page);
    const { file, text } = await downloadFile(page, "ShiViz log");
    expect(file).toBe("shiviz.log");
    const [expression, delimiter, ...log] = text.split("\n");
    expect([expression, delimiter]).toEqual([String.raw`(?<event>.*)\n(?<host>\S*) (?<clock>{.*})`, ""]);
    const events = [...log.join("\n").matchAll(new RegExp(expression!, "g"))];
    expect(events.length).toBeGreaterThan(100);
    for (const { groups } of events) {
      const clock = JSON.parse(groups!.clock!) as Record<string, number>;
      expect(clock[groups!.host!], groups!.event).toBeGreaterThan(0);
    }
  }));

test.each([
  ["SVG of the stage", "stage.svg", />leader</],
  ["SVG of space-time", "space-time.svg", />t1 leader</],
])("%s is a self-contained file", (name, file, content) =>
  withPage(DESKTOP, async (page) => {
    const svg = await downloadFile(page, name);
    expect(svg.file).toBe(file);
    expect(svg.text).toMatch(content);
    expect(svg.text).not.toMatch(/var\(|class=|<script|href=/);
    const path = join(tmpdir(), `raftbare-${file}`);
    writeFileSync(path, svg.text);
    const svgPage = await page.context().newPage();
    await svgPage.goto(`file://${path}`);
    expect(await svgPage.locator("text").count()).toBeGreaterThan(5);
    expect(await svgPage.locator("parsererror").count()).toBe(0);
  }),
);

test("the SVG of the stage has the shapes that the stage shows, at their places", () =>
  withPage(DESKTOP, async (page) => {
    const shapes = (shown: Page, root: string) =>
      shown.locator(root).evaluate((svg: SVGSVGElement) =>
        [...svg.querySelectorAll<SVGGraphicsElement>("g :is(circle, rect, path, polygon, text)")]
          .filter((shape) => getComputedStyle(shape).display !== "none")
          .map((shape) => {
            const { e: x, f: y } = svg.getScreenCTM()!.inverse().multiply(shape.getScreenCTM()!);
            const { fill, stroke, strokeLinejoin } = getComputedStyle(shape);
            return `${shape.tagName} ${Math.round(x + 0.01)} ${Math.round(y + 0.01)} ${fill} ${stroke} ${strokeLinejoin}`;
          }),
      );
    const path = join(tmpdir(), "raftbare-shapes.svg");
    writeFileSync(path, (await downloadFile(page, "SVG of the stage")).text);
    const onStage = await shapes(page, "svg.stage");
    const svgPage = await page.context().newPage();
    await svgPage.goto(pathToFileURL(path).href);
    expect(await shapes(svgPage, "svg")).toEqual(onStage);
  }));

test("the recording of two leaders names its broken rule, shows the moment, and invents no network", () =>
  withPage(
    DESKTOP,
    async (page) => {
      await page.getByRole("button", { name: "Two leaders" }).click();
      await drop(page, { "two.jsonl": (await downloadFile(page, "JSON lines")).text });
      // Until the recording is open, the page shows the same broken rule for the simulation.
      await expect.poll(() => page.getByRole("region", { name: "Network" }).innerText()).toMatch(/^Network\s+Unknown/);
      const rule = page.locator(".guarantees li", { hasText: "Election Safety" });
      await expect.poll(() => rule.innerText()).toMatch(/^✕ Election Safety.*lead term 2/s);
      expect(await page.locator(".headline").innerText()).toContain("is broken");
      await rule.getByRole("button", { name: /^Go to/ }).click();
      expect(await page.locator(".headline").innerText()).toMatch(/^Election Safety is broken/);
      expect(await page.locator(".stage .node.leader").count()).toBe(2);
      expect(await accessibilityViolations(page)).toEqual([]);
    },
    { drawers: ["Break it", "Network", "Files"] },
  ));

test("a recording that shows no rule gets no tick, and its nodes get no default state", () =>
  withPage(
    DESKTOP,
    async (page) => {
      await drop(page, { "bare.jsonl": '{"at":1,"node":1,"did":"start"}\n{"at":2,"node":2,"did":"timeout"}' });
      const guarantees = page.getByRole("region", { name: "Guarantees" });
      await expect.poll(() => guarantees.innerText()).toContain("nothing is checked");
      expect(await guarantees.innerText()).not.toContain("✓");
      const texts = await page.locator(".stage, .drawer:not([data-drawer='Break it']) :is(h2, td)").allTextContents();
      expect(texts.join("\n")).not.toMatch(/follower|term 0|nobody|not a member|0 entries|^0$/m);
    },
    { drawers: ["Break it", "Node", "Logs", "Setup"] },
  ));
