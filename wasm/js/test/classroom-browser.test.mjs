// The example classroom.html, opened from disk, and the steps of its guide. The test steps the frames.
import assert from "node:assert/strict";
import { copyFileSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { pathToFileURL } from "node:url";
import { ENGINE, TIMEOUT, newContext } from "./browser.mjs";
import { here, installed, manual } from "./tools.mjs";

const example = readFileSync(join(installed, "examples/classroom.html"), "utf8");

/** Runs in the page, where frames then happen only in `passTime`. */
function stepFrames() {
  const waiting = new Set();
  let now = 0;
  performance.now = () => now;
  globalThis.requestAnimationFrame = (callback) => waiting.add(callback) && callback;
  globalThis.cancelAnimationFrame = (callback) => waiting.delete(callback);
  globalThis.passTime = (ms) => {
    now += ms;
    for (const callback of [...waiting]) if (waiting.delete(callback)) callback(now);
  };
}

async function visit(t, html, viewport, options) {
  const directory = mkdtempSync(join(here, "classroom-"));
  copyFileSync(join(installed, "dist/raftbare.js"), join(directory, "raftbare.js"));
  writeFileSync(join(directory, "page.html"), html.replace("<style>", `<script>(${stepFrames})()</script><style>`));
  const page = await (await newContext(t, { viewport, ...options })).newPage();
  const errors = [];
  page.on("pageerror", (error) => errors.push(String(error)));
  page.on("console", (message) => /error|warning/.test(message.type()) && errors.push(message.text()));
  await page.goto(pathToFileURL(join(directory, "page.html")).href);

  const texts = (selector) =>
    page.evaluate((selector) => [...document.querySelectorAll(selector)].map((found) => found.textContent), selector);

  /** Plays until `count` elements contain a text. */
  async function watch(selector, text = "", count = 1) {
    const play = ([selector, text, count]) => {
      for (let frame = 0; frame < 1_000; frame += 1) {
        const found = [...document.querySelectorAll(selector)].filter(({ textContent }) => textContent.includes(text));
        if (found.length >= count) return true;
        passTime(100);
      }
      return false;
    };
    assert.ok(await page.evaluate(play, [selector, text, count]), `never shown: ${selector} ${text} ${errors}`);
  }

  /** Holds the mouse down for 100 ms, while the page goes on. */
  async function press(selector) {
    const centre = await page.evaluate((selector) => {
      const element = document.querySelector(selector);
      element.scrollIntoView({ block: "center" });
      const { x, y, width, height } = element.getBoundingClientRect();
      return [x + width / 2, y + height / 2];
    }, selector);
    await page.mouse.move(...centre);
    await page.mouse.down();
    await page.evaluate("for (let frame = 0; frame < 5; frame += 1) passTime(20)");
    await page.mouse.up();
  }
  return { page, errors, texts, watch, press };
}

const DESKTOP = { width: 1280, height: 720 };

for (const viewport of [DESKTOP, { width: 390, height: 664 }]) {
  test(`a visitor interferes and rewinds, ${viewport.width} pixels wide`, { timeout: TIMEOUT }, async (t) => {
    const { page, errors, texts, watch, press } = await visit(t, example, viewport);
    const useTool = async (tool, node) => {
      await page.selectOption("#tool", tool);
      await press(`[data-node="${node}"] .disc`);
    };
    const timeLeft = async () => parseFloat(await page.getAttribute('[data-node="1"] .timer', "stroke-dasharray"));
    const timeLeftAtFirst = await timeLeft();
    await press("#propose");
    assert.deepEqual(await texts("#notice"), ["Only a leader takes commands."]);
    assert.ok((await timeLeft()) < timeLeftAtFirst);

    await watch(".vote", "?", 4);
    await press('[data-message="4"]');
    const isFlying = async (id) => (await texts(`[data-message="${id}"]`)).length > 0;
    assert.deepEqual([await isFlying(3), await isFlying(4)], [true, false]);
    await watch("g.candidate", "●");
    await watch("g.follower", "voted for 2");
    await watch(".vote.reply", "✓");
    await page.selectOption("#speed", "0.04");
    await watch("#headline", "Node 2 leads term 1.");
    await press("#propose");
    await watch(".message", "+1");
    await watch("td.committed.matched", "x=1", 5);
    await watch("th", "commit 3, match 3", 5);

    const ringTop = () =>
      page.evaluate("Math.round(document.querySelector('svg').getBoundingClientRect().y + scrollY)");
    const ringTopAtFirst = await ringTop();
    await useTool("partition", 2);
    await useTool("command", 2);
    await watch(".blocked", "", 4);
    await watch("g.leader", "", 2);
    assert.equal(await ringTop(), ringTopAtFirst);
    await watch("td.uncommitted", "x=2");
    await press("#mend");
    await press("#add");
    await watch("td.committed", "{12345}→{123456}", 6);
    assert.doesNotMatch(String(await texts("td")), /x=2/);
    assert.ok(await page.evaluate("document.documentElement.scrollWidth <= innerWidth"));

    await useTool("compact", 6);
    await watch("td", "snapshot");
    await useTool("power", 6);
    assert.equal((await texts("g.down")).length, 1);
    await page.keyboard.press("6");
    assert.deepEqual(await texts("g.down"), []);
    await useTool("timer", 6);
    assert.deepEqual(await texts("g.candidate .name"), ["6"]);

    await page.fill("#time", "10");
    await press("h1");
    assert.deepEqual([await texts("#clock"), (await texts("g.follower")).length], [["0.010 s"], 5]);
    await press("#pause");
    await watch("td.committed", "x=1", 5);
    await press("#pause");
    const pausedAt = await texts("#clock");
    await press("h1");
    assert.deepEqual([await texts("#clock"), errors], [pausedAt, []]);
  });
}

test("the page fills a projector, marks the leader, and shows a rejection", { timeout: TIMEOUT }, async (t) => {
  const { page, texts, watch, press } = await visit(t, example, { width: 1920, height: 1080 });
  await page.selectOption("#speed", "0.04");
  await watch("#headline", "Node 2 leads");
  const { width, height } = await page.locator("main").boundingBox();
  assert.ok(width * height > 0.75 * 1920 * 1080, `${width} by ${height}`);
  assert.ok(await page.evaluate("document.documentElement.scrollHeight <= innerHeight"));
  const styleOf = (selector, property) =>
    page.$eval(selector, (element, property) => getComputedStyle(element)[property], property);
  assert.ok(parseFloat(await styleOf("td small", "fontSize")) >= 16);
  assert.notEqual(await styleOf("g.leader .disc", "fill"), await styleOf("g.follower .disc", "fill"));
  assert.notEqual(await styleOf("tr.leader th", "backgroundColor"), await styleOf("tr.follower th", "backgroundColor"));

  await watch(".reply:not(.vote)", "✓");
  await page.keyboard.press("1");
  await press("#propose");
  await watch("td.committed", "x=1", 4);
  assert.deepEqual(await texts(".rejection"), []);
  await page.keyboard.press("1");
  await watch(".rejection", "✕");
});

/** Runs in the page. Returns the sender and the receiver of messages, as their arrowheads show them. */
function readArrows(selector) {
  const centreOf = (element) => new DOMPoint(0, 0).matrixTransform(element.getScreenCTM());
  return [...document.querySelectorAll(`[data-message] ${selector}`)].map((message) => {
    const arrowhead = message.querySelector(".arrowhead");
    const centre = centreOf(message);
    const tip = arrowhead.getPointAtLength(0).matrixTransform(arrowhead.getScreenCTM());
    const heading = Math.atan2(tip.y - centre.y, tip.x - centre.x);
    const nodeTowards = (angle) =>
      [...document.querySelectorAll("[data-node]")].find((node) => {
        const { x, y } = centreOf(node);
        return Math.cos(Math.atan2(y - centre.y, x - centre.x) - angle) > 0.999;
      })?.dataset.node;
    return `${nodeTowards(heading + Math.PI)}>${nodeTowards(heading)}`;
  });
}

test("a message points from its sender to its receiver", { timeout: TIMEOUT }, async (t) => {
  const { page, watch } = await visit(t, example, DESKTOP);
  await watch(".vote", "?", 4);
  assert.deepEqual(await page.evaluate(readArrows, ".vote"), ["2>1", "2>3", "2>4", "2>5"]);
  await watch(".vote.reply", "✓", 4);
  assert.deepEqual((await page.evaluate(readArrows, ".reply")).sort(), ["1>2", "3>2", "4>2", "5>2"]);
});

test("the guide's exercise: the others reject the old leader, which then rejects the new one", {
  timeout: TIMEOUT,
}, async (t) => {
  const { page, texts, watch, press } = await visit(t, example, DESKTOP);
  await page.selectOption("#speed", "0.04");
  await watch("td.committed", "no-op", 5);
  for (const tool of ["partition", "command"]) {
    await page.selectOption("#tool", tool);
    await press('[data-node="2"] .disc');
  }
  await watch("g.leader", "", 2);
  const newLeader = (await texts("g.leader .name")).find((id) => id !== "2");
  await page.selectOption("#speed", "0.01");
  await press("#mend");

  const rejections = new Set();
  for (let frame = 0; frame < 300 && String(await texts("td")).includes("x=1"); frame += 1) {
    for (const arrow of await page.evaluate(readArrows, ".rejection")) rejections.add(arrow);
    await page.evaluate("passTime(100)");
  }
  const arrows = [...rejections];
  assert.deepEqual([arrows.slice(0, 4).sort(), arrows.slice(4)], [["1>2", "3>2", "4>2", "5>2"], [`2>${newLeader}`]]);
  assert.deepEqual(await texts("g.leader .name"), [newLeader]);
  assert.doesNotMatch(String(await texts("td")), /x=1/);
});

test("a response has no mark if the cluster does not know its answer", { timeout: TIMEOUT }, async (t) => {
  // Node 1 gets a heartbeat before the entry that precedes it, and answers both with one response.
  const merge = `
    cluster.runUntil(500_000).propose("x");
    for (const line of ["take 2", "heartbeat 2", "take 2"]) cluster.act(line);
    for (const { id, to } of cluster.snapshot().messages.toReversed()) cluster[to === 1 ? "deliver" : "lose"](id);
    cluster.runUntil(501_000);`;
  const { texts, errors } = await visit(t, example.replace("</script>\n</html>", `${merge}</script>`), DESKTOP);
  assert.deepEqual([await texts(".message"), await texts(".message.reply"), errors], [[""], [""], []]);
});

test("on a phone, the reason for a refusal is beside the nodes", { timeout: TIMEOUT }, async (t) => {
  const { page, texts } = await visit(t, example, { width: 390, height: 664 });
  await page.selectOption("#tool", "command");
  await page.evaluate("scrollTo(0, 0)");
  await page.keyboard.press("1");
  const { y, height } = await page.locator("#notice").boundingBox();
  assert.deepEqual([await texts("#notice"), y + height <= 664], [["Only a leader takes commands."], true]);
});

test("the page runs after each step of the guide, and ends as the example", { timeout: TIMEOUT }, async (t) => {
  const blocks = manual("guides/build-a-visualizer.md").matchAll(/^### (\d\. .*?)\n.*?^```js\n(.*?)^```$/gms);
  const steps = [...blocks].map(([, title, code]) => `// ${title}\n${code}`);
  const pageAfter = (count) =>
    example.replace(/(?<=<script type="module">\n).*(?=<\/script>)/s, () => steps.slice(0, count).join("\n"));
  assert.equal(pageAfter(steps.length), example);
  const results = [["#headline", "leads"], ["g.candidate"], [".message"], ["td", "no-op"], ["#clock", "0.09"]];
  for (const [at, result] of results.entries()) {
    const { errors, watch } = await visit(t, pageAfter(at + 1), DESKTOP);
    await watch(...result);
    assert.deepEqual(errors, []);
  }
});

const skip = ENGINE !== "chromium" && "only Chromium's driver can move a finger";

test("a tap crashes a node, even beside a message, but scrolling does not", { timeout: TIMEOUT, skip }, async (t) => {
  const { page, texts, watch } = await visit(t, example, { width: 390, height: 664 }, { hasTouch: true });
  const session = await page.context().newCDPSession(page);
  const touch = (type, ...touchPoints) => session.send("Input.dispatchTouchEvent", { type, touchPoints });
  const discOf = (node) => page.locator(`[data-node="${node}"] .disc`).boundingBox();

  await watch(".vote", "?", 4);
  const candidate = await discOf(2);
  await touch("touchStart", { x: candidate.x + 3, y: candidate.y + candidate.height / 2 });
  await page.evaluate("passTime(100)");
  await touch("touchEnd");
  await page.waitForSelector("g.down", { state: "attached" });

  const { x, y } = await discOf(3);
  await touch("touchStart", { x: x + 25, y: y + 25 });
  for (const distance of [20, 60, 100]) await touch("touchMove", { x: x + 25, y: y - distance });
  await touch("touchEnd");
  assert.deepEqual(await texts("g.down .name"), ["2"]);
});
