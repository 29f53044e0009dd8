import { expect, test } from "vitest";
import type { Run } from "../src/engine/run.js";
import { playScenario, scenarioText } from "../src/engine/scenario.js";
import { playLesson } from "../src/lessons/play.js";
import { reads } from "../src/lessons/reads.js";
import { clientView } from "../src/model/client.js";

const { run: lessonRun, marks } = playLesson(reads);

function afterStep(step: number): Run {
  lessonRun.seek(marks[step]!.lines, marks[step]!.time);
  return lessonRun.fork();
}

function newestCall(run: Run): string {
  const { node, command, outcome } = clientView(run.moment, run.outgoing).calls[0]!;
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
  const run = afterStep(reads.exercise.from!);
  run.act(lines);
  run.runTo(run.moment.now + 500_000);
  expect(newestCall(run)).toBe(call);
  expect(reads.exercise.isDone(run.moment)).toBe(call.endsWith("done"));
});

test("a saved run has the same reads, and `show` is no read in a scenario without values", () => {
  const run = afterStep(6);
  expect(playScenario(scenarioText(run)).moment.reads).toEqual(run.moment.reads);
  expect(playScenario("start 1\nfound 1 {1}\nshow 1").moment.reads).toEqual([]);
});
