import { afterAll, beforeEach, expect, test, vi } from "vitest";
import { scenarioText } from "../src/engine/scenario.js";
import { reads } from "../src/lessons/reads.js";
import { situation } from "../src/model/situation.js";

const FRAME_MS = 50;

let nextFrame: FrameRequestCallback | undefined;
let realMs = 0;

// The page's own clock runs here, on frames that the test supplies. No frame exceeds its time budget.
vi.resetModules();
vi.stubGlobal("matchMedia", () => ({ matches: false }));
vi.stubGlobal("document", {});
vi.stubGlobal("requestAnimationFrame", (callback: FrameRequestCallback) => (nextFrame = callback));
vi.stubGlobal("cancelAnimationFrame", () => (nextFrame = undefined));
vi.spyOn(performance, "now").mockReturnValue(0);
afterAll(() => {
  vi.unstubAllGlobals();
  vi.restoreAllMocks();
  vi.resetModules();
});

const { startClock } = await import("../src/view/clock.js");
const { leaveLesson, next, openLesson } = await import("../src/view/lesson-state.js");
const { chooseSpeed } = await import("../src/view/speed.js");
const { startPlayground } = await import("../src/view/start-playground.js");
const { act, branch, move, view } = await import("../src/view/store.js");
const { crashLeader, restartAll, send } = await import("../src/view/user-actions.js");

startClock();
beforeEach(() => {
  chooseSpeed(undefined);
  startPlayground();
});

function playFrames(count: number): void {
  for (let frame = 0; frame < count; frame += 1) {
    realMs += FRAME_MS;
    nextFrame?.(realMs);
  }
}

/** Plays until the page suggests an action. Returns the real milliseconds for which each earlier headline was shown. */
function headlineDurations(): number[] {
  const durations = new Map<string, number>();
  for (let elapsed = 0; elapsed < 30_000; elapsed += FRAME_MS) {
    const { headline, suggests } = situation(view.value.servers, view.value.moment);
    if (suggests !== undefined) break;
    durations.set(headline, (durations.get(headline) ?? 0) + FRAME_MS);
    playFrames(1);
  }
  return [...durations.values()];
}

function expectReadableHeadlines(minCount: number): void {
  const durations = headlineDurations();
  expect(durations.length).toBeGreaterThanOrEqual(minCount);
  expect(durations.filter((ms) => ms < 2_400 || ms > 3_000)).toEqual([]);
}

test.each([0, 13, 47, 90])(
  "each headline of a first visit stays for 2.5 s, with %i frames before each click",
  (frames) => {
    expectReadableHeadlines(3);
    playFrames(frames);
    crashLeader();
    expectReadableHeadlines(2);
    playFrames(frames);
    send();
    expectReadableHeadlines(3);
    playFrames(frames);
    restartAll();
    expectReadableHeadlines(1);
  },
);

test("the headlines stay as long after a rewind", () => {
  const start = view.value.now;
  headlineDurations();
  move((run) => run.seekTime(start));
  expectReadableHeadlines(3);
});

test("a burst of commands does not take a reading time for each command", () => {
  for (let command = 0; command < 8; command += 1) {
    playFrames(4);
    send();
  }
  expect(headlineDurations().reduce((sum, ms) => sum + ms)).toBeLessThan(8_000);
});

test("the wait for an election is short with an election timeout of over a second", () => {
  act(({ cluster }) => cluster.setSettings({ election: [1_000_000, 1_200_000] }));
  headlineDurations();
  crashLeader();
  const [waitMs, electionMs] = headlineDurations();
  expect(waitMs).toBeLessThan(6_500);
  expect(electionMs).toBeGreaterThanOrEqual(2_400);
});

test("looking ahead leaves the run and its shared link unchanged", () => {
  playFrames(120);
  const { now, isAtEnd } = view.value;
  const paced = scenarioText(branch.value.run);
  expect(isAtEnd).toBe(true);

  startPlayground();
  branch.value.run.runTo(now);
  expect(scenarioText(branch.value.run)).toBe(paced);
});

test("a chosen speed is kept in the playground, in a lesson, and after the lesson", () => {
  const measuredSpeed = (): number => {
    playFrames(1);
    const start = view.value.now;
    playFrames(10);
    return (view.value.now - start) / (10 * FRAME_MS * 1_000);
  };
  chooseSpeed(0.1);
  expect(measuredSpeed()).toBe(0.1);
  openLesson(reads);
  next();
  expect(measuredSpeed()).toBe(0.1);
  leaveLesson();
  expect(measuredSpeed()).toBe(0.1);
});
