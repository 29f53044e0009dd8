import { Cluster } from "raftbare/simulator";
import { describe, expect, test } from "vitest";
import type { Run } from "../src/engine/run.js";
import { playScenario, scenarioFile, scenarioText } from "../src/engine/scenario.js";
import { leaders, runningCluster } from "./tools.js";

const SECOND = 1_000_000;

const idsUpTo = (last: number): number[] => Array.from({ length: last }, (_, at) => at + 1);
const withLog = (ids: string, commands: number): string =>
  `restart ${ids} t1 vote - snapshot {1,2,3} log 0/0[term(1) cmd*${commands}]\n`;
const ELECTED = "start 1,2,3\ncreate 1 {1,2,3}\nsettle\n";

/** Scenarios just over a limit, so that the test ends soon even if the page plays them. */
const TOO_LARGE = [
  [withLog("1", 100_001), "line 1: this page plays at most 100,000 commands"],
  [withLog("1", 50_000) + withLog("2", 50_001), "line 2: this page plays at most 100,000 commands"],
  [`start 1\n${"propose 1 1000\n".repeat(101)}`, "line 102: this page plays at most 100,000 commands"],
  [`start ${idsUpTo(33)}`, "line 1: this page plays at most 32 nodes"],
  [`start ${idsUpTo(32)}\nstart 33`, "line 2: this page plays at most 32 nodes"],
  [`${ELECTED}timeout 1\n${"duplicate\n".repeat(13)}`, "line 17: this page plays at most 10,000 messages in flight"],
  [
    `${ELECTED}propose 1 1000\n${"duplicate\n".repeat(9)}`,
    "line 13: this page plays at most 1,000,000 entries in flight",
  ],
] as const;

describe.each(TOO_LARGE)("scenario %#, which exceeds a limit,", (text, error) => {
  test("is refused with its line", () => expect(() => playScenario(text)).toThrow(error));

  test("is refused under the heading of a saved run, too", () => {
    const [heading] = scenarioText(runningCluster(1)).split("\n");
    expect(() => playScenario(`${heading}\n${text}`)).toThrow(error.replace(/^line \d+/, ""));
  });

  test("plays in the npm package", () => {
    const cluster = Cluster.fromScript(text);
    expect(cluster.history.length).toBe(text.trimEnd().split("\n").length);
    cluster.free();
  });
});

test("many small lines are refused too, unless the page has saved them", () => {
  const text = `start 1\n${"propose 1 10\n".repeat(10_001)}`;
  expect(() => playScenario(text)).toThrow("line 10002: this page plays at most 100,000 commands");
});

test("a scenario at the limits opens, and the limits do not hold for what follows", () => {
  playScenario(withLog("1", 100_000)).free();
  const run = playScenario(`start ${idsUpTo(32)}`);
  run.act(["start 33"]);
  expect(run.servers).toHaveLength(33);
});

describe("a saved file", () => {
  test("has the output of its lines", () => expect(scenarioFile(playScenario(ELECTED))).toMatch(/^ {2}1 leader/m));

  test("of a run over 16 MiB has no output", () => {
    const run = playScenario(`${ELECTED}#: seed${" ".repeat(17_000_000)}7`);
    expect(scenarioFile(run) === scenarioText(run)).toBe(true);
  });

  test("has no output that would make it too large to open", () => {
    const run = runningCluster(1);
    // Each line `show` prints these 2,100 characters 32 times.
    const log = idsUpTo(100).map((term) => `term(${10 ** 14 + term})`);
    run.act([`restart 2 t${10 ** 15} vote - snapshot {1,2} log 0/0[${log.join(" ")}]`]);
    run.act(Array(1_000).fill(`show ${Array(32).fill(2)}`));
    expect(scenarioFile(run) === scenarioText(run)).toBe(true);
  });
});

describe("what the controls have saved still opens", () => {
  function expectToOpen(run: Run): void {
    const again = playScenario(scenarioText(run));
    expect([again.length, again.moment.flights.size]).toEqual([run.length, run.moment.flights.size]);
  }

  test("over 100,000 commands, even if a follower has refused them", () => {
    const run = runningCluster(2, SECOND);
    const follower = 3 - leaders(run)[0]!;
    for (let presses = 0; presses <= 10_000; presses += 1) run.propose(follower, run.nextCommands(10));
    expectToOpen(run);
  });

  test("restarts that each repeat a long log", () => {
    const run = runningCluster(1, SECOND);
    for (let presses = 0; presses < 60; presses += 1) run.propose(1, run.nextCommands(10));
    run.drainActions(1);
    for (let presses = 0; presses < 250; presses += 1) {
      run.cluster.crash(1);
      run.cluster.restart(1, 1);
    }
    const repeated = [...scenarioText(run).matchAll(/cmd\*(\d+)/g)].reduce((sum, [, count]) => sum + Number(count), 0);
    expect(repeated).toBeGreaterThan(100_000);
    expectToOpen(run);
    playScenario(scenarioFile(run)).free();
  });

  test("over 1,000,000 entries in the copies of a message", () => {
    const run = runningCluster(2, SECOND);
    const [leader] = leaders(run);
    for (let presses = 0; presses < 101; presses += 1) run.propose(leader!, run.nextCommands(10));
    run.drainActions(leader!);
    const { id, entries } = run.cluster.snapshot().messages.at(-1)!;
    expect(entries).toBe(1_010);
    for (let presses = 0; presses < 1_000; presses += 1) run.cluster.duplicate(id);
    expectToOpen(run);
  });

  test.runIf(process.env.RAFTBARE_LONG)("over 10,000 messages in flight", () => {
    const run = runningCluster(9, SECOND);
    run.cluster.setSettings({ latency: [150_000, 250_000] });
    while (run.moment.flights.size <= 10_000) {
      run.cluster.fireTimer(leaders(run)[0]!);
      run.runTo(run.moment.now + 100);
    }
    expectToOpen(run);
  });
});
