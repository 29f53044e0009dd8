import { afterAll, describe, expect, test, vi } from "vitest";
import { LESSONS } from "../src/lessons/index.js";
import { stepsOf } from "../src/lessons/lesson.js";
import { STEADY_SPEED } from "../src/model/pace.js";
import { leaders } from "./tools.js";

// The page's state needs only this much of a browser, and reads some of it on import.
vi.stubGlobal("matchMedia", () => ({ matches: false }));
vi.stubGlobal("document", {});
vi.stubGlobal("location", { hash: "" });
vi.stubGlobal("history", { state: {}, replaceState() {} });
vi.stubGlobal("fetch", () => Promise.reject(new Error("no cluster is running")));
afterAll(() => vi.unstubAllGlobals());

const { again, leaveLesson, lesson, openLesson, startLessons, stepEnd } = await import("../src/view/lesson-state.js");
const { openHash } = await import("../src/view/sharing.js");
const { startCluster, branch, branches } = await import("../src/view/store.js");

startCluster(3);
startLessons();

function navigate(hash: string): Promise<void> {
  location.hash = hash;
  return openHash();
}

const EXITS = Object.entries({
  "the button": leaveLesson,
  "an unknown lesson": () => navigate("#lesson=paxos"),
  "an unknown fragment": () => navigate("#top"),
  "a damaged link": () => navigate("#text=%E4"),
  "a cluster that is not running": () => navigate("#watch=token"),
  "the browser's Back button": () => navigate(""),
  "a new cluster": () => startCluster(3),
});

/** How long a user waits for an election, in real time. */
const PATIENCE_US = 15_000_000;

describe.each(LESSONS)("a playground without a bug elects a leader after $name", (opened) => {
  test.each([...stepsOf(opened).keys()])("is left at step %i", async (step) => {
    // A long run tries every exit at every step. Otherwise each step tries one exit, in rotation.
    const exits = process.env.RAFTBARE_LONG === undefined ? [EXITS[step % EXITS.length]!] : EXITS;
    for (const [name, exit] of exits) {
      openLesson(opened, step);
      again();
      await exit();
      expect([lesson.value, stepEnd.value, branches.value.length], name).toEqual([undefined, undefined, 1]);

      const { run } = branch.value;
      expect([run.isAtEnd, run.moment.flaw, leaders(run).length], name).toEqual([true, undefined, 1]);
      run.cluster.crash(run.cluster.leader!);
      const deadline = run.moment.now + PATIENCE_US * STEADY_SPEED;
      while (leaders(run).length === 0 && (run.nextAt ?? Infinity) < deadline) run.step();
      expect([leaders(run).length, run.broken], name).toEqual([1, []]);
    }
  });
});
