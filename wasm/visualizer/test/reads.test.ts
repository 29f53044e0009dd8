import { expect, test } from "vitest";
import type { Run } from "../src/engine/run.js";
import { playScenario, scenarioText } from "../src/engine/scenario.js";
import { LESSONS } from "../src/lessons/index.js";
import { playLesson, startExercise } from "../src/lessons/play.js";
import { reads } from "../src/lessons/reads.js";
import { clientView } from "../src/model/client.js";
import { counted } from "../src/model/counts.js";
import { blockedMessages } from "../src/model/partition.js";

const { run: lessonRun, marks } = playLesson(reads);

function afterStep(step: number): Run {
  lessonRun.seek(marks[step]!.lines, marks[step]!.time);
  return lessonRun.fork();
}

function newestCall(run: Run): string {
  const { node, command, outcome } = clientView(run.moment).calls.at(-1)!;
  return `${node}: ${command} ${outcome}`;
}

test("a leader that is cut off returns an old value, but not with read_index", () => {
  expect([2, 3, 4, 5, 6].map(afterStep).map(newestCall)).toEqual([
    "2: x = 8 done",
    "1: read 7 stale",
    "1: read x waiting",
    "1: read x failed",
    "2: read 8 done",
  ]);
});

test.each([
  [["read 1"], "1: read x waiting"],
  [["read 2"], "2: read 8 done"],
  [["read 3"], "3: read x failed"],
  [["crash 3", "read 2"], "2: read x waiting"],
  [["read 2", "crash 2", "restart 2"], "2: read x failed"],
])("in the exercise, %j ends with %s", (lines, call) => {
  const run = startExercise(reads);
  run.act(lines);
  run.runTo(run.moment.now + 500_000);
  expect(newestCall(run)).toBe(call);
  expect(run.isAtGoal).toBe(call.endsWith("done"));
});

test("a saved run has the same reads, and `show` is not a read in a scenario without values", () => {
  const run = afterStep(6);
  expect(playScenario(scenarioText(run)).moment.reads).toEqual(run.moment.reads);
  expect(playScenario("start 1\nfound 1 {1}\nshow 1").moment.reads).toEqual([]);
});

test("the stale read is listed after the write that it misses, and its response stays on the stage", () => {
  const run = afterStep(3);
  const { calls, inFlight } = clientView(run.moment);
  expect(calls.map(({ command }) => command)).toEqual(["x = 7", "x = 8", "read 7"]);
  expect(inFlight).toEqual([{ node: 1, share: 0, text: "stale: x = 7", kind: "stale" }]);
});

test("the heartbeat of a read runs into the partition, and is no longer shown once the network heals", () => {
  const run = afterStep(3);
  const fromOldLeader = () => blockedMessages(run).filter(({ from }) => from === 1);
  run.act(["read 1"]);
  run.runTo(run.moment.now);
  expect(fromOldLeader()).toEqual([
    { from: 1, to: 2, text: expect.stringContaining("AppendEntriesCall"), progress: 0 },
  ]);
  run.act(["mend"]);
  expect(fromOldLeader()).toEqual([]);
});

test("the stage counts a majority exactly when the core answers the read, so earlier heartbeats do not count", () => {
  for (let delayMs = 0; delayMs < 50; delayMs += 10) {
    const run = afterStep(4);
    const confirmations = () => counted(reads.exercise.counts!, run.servers, run.moment)[0]?.majorities[0]?.have;
    expect(confirmations()).toEqual([1]);
    run.runTo(run.moment.now + delayMs * 1_000);
    run.act(["read 2"]);
    while (run.moment.reads.at(-1)!.status === "waiting") {
      expect(confirmations()).toEqual([2]);
      run.step();
    }
    expect(confirmations()).toEqual([2, 3]);
  }
});

test("the lesson on reads follows the lesson on partitions", () => {
  expect(LESSONS[LESSONS.indexOf(reads) - 1]!.name).toBe("partition");
});
