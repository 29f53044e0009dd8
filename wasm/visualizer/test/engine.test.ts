import { describe, expect, test } from "vitest";
import { ScriptWorld } from "raftbare/simulator";
import { fromHash, toHash } from "../src/engine/link.js";
import { playScenario, scenarioText } from "../src/engine/scenario.js";
import { forgetVote, splitVote } from "../src/engine/demos.js";
import { backAction, backEvent, isEvent, stepAction, stepEvent } from "../src/engine/steps.js";
import { leaders, visibleState, runningCluster } from "./tools.js";

describe("a cluster without a user", () => {
  test.each([1, 2, 3, 4, 5, 6, 7, 8, 9])("of %i has a leader within a second", (size) => {
    for (const seed of [1, 2, 3, 4, 5]) {
      const run = runningCluster(size, 1_000_000, { seed });
      expect(leaders(run)).toHaveLength(1);
      expect(run.moment.broken).toEqual([]);
    }
  });

  test("keeps its leader for a minute, and commits what is proposed", () => {
    const run = runningCluster(5, 1_000_000);
    const [leader] = leaders(run);
    run.runTo(60_000_000);
    expect(leaders(run)).toEqual([leader]);
    run.act([`propose ${leader} 3`]);
    run.runTo(60_200_000);
    expect(run.moment.requests.map(({ status }) => status)).toEqual(["committed", "committed", "committed"]);
  });

  test("runs identically with the same seed, and differently with another seed", () => {
    expect(visibleState(runningCluster(5, 2_000_000))).toEqual(visibleState(runningCluster(5, 2_000_000)));
    expect(visibleState(runningCluster(5, 2_000_000, { seed: 2 }))).not.toEqual(
      visibleState(runningCluster(5, 2_000_000)),
    );
  });

  test("continues in spite of lost messages, and reports them", () => {
    const run = runningCluster(3, 4_000_000, { loss: 200 });
    expect(run.moment.broken).toEqual([]);
    expect(run.moment.notes.some(({ kind }) => kind === "loss")).toBe(true);
  });
});

describe("time", () => {
  test("seeks back and forth to identical states", () => {
    const run = runningCluster(5, 1_000_000, { loss: 50 });
    run.act([`propose ${leaders(run)[0]} 2`]);
    const end = run.moment.lines;
    run.seek(0);
    const states = [end, 200, 3, 301, 0].map((lines) => {
      run.seek(lines);
      return [lines, visibleState(run)] as const;
    });
    run.seekTime(3_000_000);
    for (const [lines, before] of states) {
      run.seek(lines);
      expect(visibleState(run)).toEqual(before);
    }
  });

  test("steps by event and by action, forwards and backwards", () => {
    const run = runningCluster(3, 500_000);
    const end = run.moment.lines;
    expect(backAction(run)).toBe(true);
    expect(run.moment.lines).toBe(end - 1);
    expect(stepAction(run)).toBe(true);
    expect(run.moment.lines).toBe(end);
    const before = visibleState(run);
    expect(stepEvent(run)).toBe(true);
    expect(run.moment.lines).toBeGreaterThan(end);
    expect(backEvent(run)).toBe(true);
    expect(isEvent(run.history.line(run.moment.lines))).toBe(true);
    run.seek(end);
    expect((visibleState(run) as { outline: unknown }).outline).toEqual((before as { outline: unknown }).outline);
    run.seek(0);
    expect(backEvent(run)).toBe(false);
  });

  test("forks, and both continue independently", () => {
    const run = runningCluster(3, 2_000_000);
    const end = visibleState(run);
    run.seekTime(700_000);
    const fork = run.fork();
    expect(visibleState(fork)).toEqual(visibleState(run));
    expect(() => run.act(["crash 1"])).toThrow(/fork/);
    fork.act([`crash ${leaders(fork)[0]}`]);
    fork.runTo(2_000_000);
    run.seekTime(2_000_000);
    expect(visibleState(run)).toEqual(end);
    expect(leaders(fork)).not.toEqual(leaders(run));
    fork.seekTime(600_000);
    run.seekTime(600_000);
    expect(visibleState(fork)).toEqual(visibleState(run));
  });
});

describe("fault injection", () => {
  test("a message is dropped, duplicated, held and delayed", () => {
    const run = runningCluster(3, 1_000_000);
    const [leader] = leaders(run);
    run.act([`timeout ${leader}`]);
    while (run.moment.flights.size < 2) run.step();
    const [first, second] = [...run.moment.flights.values()];
    run.cluster.duplicate(first!.number);
    expect(run.moment.flights.size).toBe(3);
    const copy = [...run.moment.flights.values()].at(-1)!;
    expect(copy.text).toBe(first!.text);
    run.cluster.lose(copy.number);
    expect([...run.moment.flights.keys()]).toEqual([first!.number, second!.number]);
    run.cluster.hold(first!.number);
    run.cluster.delay(second!.number, 30_000);
    const { arrivesAt } = run.moment.flights.get(second!.number)!;
    expect(arrivesAt).toBe(second!.arrivesAt + 30_000);
    run.runTo(arrivesAt - 1);
    expect(run.moment.flights.has(second!.number)).toBe(true);
    run.runTo(arrivesAt);
    expect(run.moment.flights.has(second!.number)).toBe(false);
    const held = run.moment.flights.get(first!.number)!;
    expect(held.isHeld).toBe(true);
    run.cluster.release(held.number);
    run.runTo(run.moment.now + 40_000);
    expect(run.moment.flights.has(first!.number)).toBe(false);
  });

  test("a crash leaves on the disk what was stored until then", () => {
    const run = runningCluster(3, 1_000_000);
    const [leader] = leaders(run);
    run.act([`propose ${leader} 4`]);
    run.runTo(run.moment.now + 1); // the broadcast has left, the append has not begun
    const fork = run.fork();
    const before = run.moment.world.server(BigInt(leader!))!.disk.log.lastPosition.index;
    run.cluster.crash(leader!);
    expect(run.moment.world.server(BigInt(leader!))!.disk.log.lastPosition.index).toBe(before);
    fork.cluster.crash(leader!, { entries: 3 });
    expect(fork.moment.world.server(BigInt(leader!))!.disk.log.lastPosition.index).toBe(before + 3n);
    fork.act([`restart ${leader}`]);
    fork.runTo(3_000_000);
    expect(fork.moment.broken).toEqual([]);
  });

  test("an impossible action throws, and leaves the run unchanged", () => {
    const run = runningCluster(3, 1_000_000);
    const before = visibleState(run);
    expect(() => run.act(["timeout 9"])).toThrow(/node 9 was never started/);
    expect(() => run.act(["restart 1"])).toThrow(/node 1 is not down/);
    expect(() => run.act(["tear 1 1"])).toThrow(/is not an append/);
    expect(visibleState(run)).toEqual(before);
    run.runTo(2_000_000);
    expect(run.moment.broken).toEqual([]);
  });

  test("an isolated leader keeps its role while the others elect a new leader", () => {
    const run = runningCluster(5, 1_000_000);
    const [leader] = leaders(run);
    run.cluster.partition(
      [leader!],
      [1, 2, 3, 4, 5].filter((id) => id !== leader),
    );
    run.runTo(2_500_000);
    expect(leaders(run)).toHaveLength(2);
    run.act(["mend"]);
    run.runTo(3_500_000);
    expect(leaders(run)).toHaveLength(1);
    expect(run.moment.broken).toEqual([]);
  });

  test.each([2, 3, 4, 5, 6, 7, 8, 9])("the vote of %i nodes is split", (size) => {
    const run = runningCluster(size, 1_000_000);
    const terms = [...run.moment.outline.values()].map((node) => node?.currentTerm ?? 0n);
    const term = BigInt(Math.max(...terms.map(Number))) + 1n;
    splitVote(run);
    run.runTo(run.moment.now + 60_000);
    const inTerm = [...run.moment.outline.values()].filter((node) => node?.currentTerm === term);
    expect(inTerm.filter((node) => node?.role === "leader")).toEqual([]);
    if (size > 2) expect(inTerm.filter((node) => node?.role === "candidate").length).toBeGreaterThanOrEqual(2);
    if (size > 4)
      expect(run.moment.notes.some(({ text }) => /it already voted for \d+ in term \d+/.test(text))).toBe(true);
  });

  test("a vote that is forgotten ends in two leaders of one term", () => {
    const run = runningCluster(3, 1_000_000);
    forgetVote(run);
    expect(run.moment.broken.at(-1)).toMatchObject({ property: "Election Safety", isFatal: true });
    expect(run.moment.broken[0]).toMatchObject({ isFatal: false });
    const { failure } = ScriptWorld.play(scenarioText(run));
    expect(failure?.violation.property).toBe("Election Safety");
    expect(run.step()).toBe(false);
  });
});

describe("a scenario", () => {
  test("replays to the same state, and continues identically", () => {
    const run = runningCluster(5, 1_500_000, { seed: 9, loss: 30 });
    run.act([`crash ${leaders(run)[0]}`, "#: latency 20000 40000"]);
    run.runTo(3_000_000);
    const again = playScenario(scenarioText(run));
    again.runTo(3_000_000);
    expect(visibleState(again)).toEqual(visibleState(run));
    run.runTo(5_000_000);
    again.runTo(5_000_000);
    expect(visibleState(again)).toEqual(visibleState(run));
  });

  test("stores whole microseconds, even if frames end at fractional times", () => {
    const run = runningCluster(3, 1_000_000.4);
    run.runTo(1_004_166.7);
    run.act([`propose ${leaders(run)[0]} 1`]);
    run.seekTime(1_002_000.5);
    run.fork().act(["crash 1"]);
    run.seek(run.length);
    const again = playScenario(scenarioText(run));
    expect(again.moment.now).toBe(1_004_167);
    expect(again.moment.requests).toHaveLength(1);
  });

  test("fits into a link", async () => {
    const text = scenarioText(runningCluster(5, 3_000_000));
    const hash = await toHash(text);
    expect(await fromHash(`#${hash}`)).toBe(text);
    expect(hash.length * 4).toBeLessThan(text.length);
    expect(await fromHash(`#text=${encodeURIComponent("start 1")}`)).toBe("start 1");
    expect(await fromHash("#elsewhere")).toBeUndefined();
    await expect(fromHash("#s=%%%")).rejects.toThrow();
  });

  test("that is long survives a link, and a truncated link is rejected", async () => {
    const text = Array.from({ length: 30_000 }, (_, at) => `#: at ${at}`).join("\n");
    const hash = await toHash(text);
    expect(await fromHash(hash)).toBe(text);
    const readable = `text=${encodeURIComponent("start 1")}`;
    for (const damaged of [hash.slice(0, 40_002), hash.slice(0, 40_003), "s=", `${hash}).`, readable.slice(0, -2)]) {
      await expect(fromHash(damaged)).rejects.toThrow(/^the link is cut off or damaged: copy all of it/);
    }
  });

  test("that is invalid is rejected with a reason", () => {
    expect(() => playScenario("start 1\nfly 1")).toThrow(/fly/);
    expect(() => playScenario("#: at 5\n#: at 3")).toThrow(/no time/);
    expect(() => playScenario("#: wind 7")).toThrow(/says nothing/);
  });
});
