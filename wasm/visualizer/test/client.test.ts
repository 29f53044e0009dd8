import { ScriptWorld } from "raftbare/simulator";
import { expect, test } from "vitest";
import type { Run } from "../src/engine/run.js";
import { playScenario, scenarioText } from "../src/engine/scenario.js";
import { backAction, backEvent, stepAction } from "../src/engine/steps.js";
import { playLesson } from "../src/lessons/play.js";
import { reads } from "../src/lessons/reads.js";
import { replication } from "../src/lessons/replication.js";
import { clientView } from "../src/model/client.js";
import { runningCluster, visibleState } from "./tools.js";

const runFor = (run: Run, ms: number) => run.runTo(run.moment.now + ms * 1_000);
const calls = (run: Run) => clientView(run.moment).calls.map(({ command, outcome }) => `${command} ${outcome}`);

/** A cluster whose client has sent x = 7 to the leader 5 ms ago. */
function withCommandOnItsWay(): Run {
  const run = runningCluster(3, 500_000);
  run.send(run.cluster.leader!, "x = 7");
  runFor(run, 5);
  return run;
}

test("a command travels, is committed, and is answered", () => {
  const run = runningCluster(3, 500_000);
  run.send(run.cluster.leader!, run.nextCommands()[0]!);
  const seen: string[] = [];
  for (let ms = 0; ms < 100; ms += 1) {
    const { calls, inFlight } = clientView(run.moment);
    seen.push(`${calls.map(({ command, outcome }) => `${command} ${outcome}`)}; ${inFlight.map(({ text }) => text)}`);
    runFor(run, 1);
  }
  expect([...new Set(seen)]).toEqual([
    "x = 7 waiting; x = 7",
    "x = 7 waiting; ",
    "x = 7 waiting; done",
    "x = 7 done; ",
  ]);
  expect(run.nextCommands(2)).toEqual(["x = 8", "x = 9"]);
});

test("a saved run and a fork have the command that is on its way, and go on like the original", () => {
  const run = withCommandOnItsWay();
  const text = scenarioText(run);
  expect(ScriptWorld.play(text).failure).toBeUndefined();
  const runs = [run, playScenario(text), run.fork()];
  expect(runs.map(calls)).toEqual(Array(3).fill(["x = 7 waiting"]));
  for (const each of runs) runFor(each, 100);
  expect(runs.map(calls)).toEqual(Array(3).fill(["x = 7 done"]));
  expect(runs.map(visibleState)).toEqual(Array(3).fill(visibleState(run)));
});

test("a rewind takes back a command only if it goes to before the sending, and no command arrives twice", () => {
  const run = withCommandOnItsWay();
  runFor(run, 100);
  const outcomeOfForkAt = (time: number) => {
    run.seekTime(time);
    const fork = run.fork();
    runFor(fork, 200);
    return calls(fork);
  };
  expect([400_000, 505_000, 550_000].map(outcomeOfForkAt)).toEqual([[], ["x = 7 done"], ["x = 7 done"]]);
  run.seekTime(505_000);
  runFor(run, 500);
  expect(calls(run)).toEqual(["x = 7 done"]);
});

test("a command whose node crashes before it arrives has an unknown outcome, and its value is not used again", () => {
  const run = withCommandOnItsWay();
  const leader = run.cluster.leader!;
  run.cluster.crash(leader);
  runFor(run, 100);
  for (const each of [run, playScenario(scenarioText(run))]) {
    expect([calls(each), each.nextCommands()]).toEqual([["x = 7 unknown"], ["x = 8"]]);
    expect(each.moment.notes.map(({ text }) => text).join()).toContain(`${leader} is down: x = 7 is lost`);
  }
});

test.each([
  { lesson: replication, step: 1, node: 5, call: "x = 7 unknown" },
  { lesson: reads, step: 4, node: 1, call: "read x failed" },
])("a request of a lesson survives a crash while it travels: $call", ({ lesson, step, node, call }) => {
  const { run, marks } = playLesson(lesson);
  run.seekTime(marks[step - 1]!.time + 1_000);
  const fork = run.fork();
  fork.cluster.crash(node);
  runFor(fork, 50);
  expect(calls(fork).at(-1)).toBe(call);
});

test("refused commands keep their texts", () => {
  const run = runningCluster(3, 500_000);
  run.propose((run.cluster.leader! % 3) + 1, run.nextCommands(2));
  runFor(run, 50);
  expect(calls(playScenario(scenarioText(run)))).toEqual(["x = 7 failed", "x = 8 failed"]);
});

test("no step ends between a proposal and its text, and none goes back to a stage without nodes", () => {
  const run = withCommandOnItsWay();
  runFor(run, 50);
  const labels = new Set<string>();
  const look = () => calls(run).forEach((call) => labels.add(call.replace(/ \w+$/, "")));
  while (backAction(run)) look();
  expect(run.moment.outline.size).toBe(3);
  while (!run.isAtEnd && stepAction(run)) look();
  while (backEvent(run)) look();
  expect([[...labels], run.moment.outline.size]).toEqual([["x = 7"], 3]);
});

test.each([
  ["#: client dance", /^line 2: the client cannot do/],
  ["#: client propose 1 x\n".repeat(1_001), /^line 1002: the client has at most 1000 requests/],
  ["#: client propose 1 %", /^line 2: .*encodeURIComponent/],
])("a scenario with an invalid line of the client is refused (%#)", (lines, error) => {
  expect(() => playScenario(`start 1\n${lines}\n#: at 1`)).toThrow(error);
});
