import { describe, expect, test } from "vitest";
import { addNode, changeOptions, commonOptions } from "../src/engine/options.js";
import type { Run } from "../src/engine/run.js";
import { playScenario, scenarioText } from "../src/engine/scenario.js";
import { tallies } from "../src/model/majorities.js";
import { payloadText, roleName } from "../src/model/words.js";
import { leaders, runningCluster } from "./tools.js";

const ALL = [1, 2, 3, 4, 5];

function isolate(run: Run, id: number): void {
  run.cluster.partition(
    [id],
    ALL.filter((other) => other !== id),
  );
}

function notesOf(run: Run): string {
  return run.moment.notes.map(({ text }) => text).join("\n");
}

function stepUntil(run: Run, condition: () => boolean): void {
  for (let steps = 0; steps < 5_000; steps += 1) {
    if (condition()) return;
    run.step();
  }
  throw new Error(`timed out waiting for: ${condition}`);
}

describe("options", () => {
  test("of several nodes are reduced to those that all nodes share", () => {
    const switches = { neverLeads: true, refusesLostTail: true, asynchronousStorage: true, events: true };
    const all = { stableLeadership: { silentTimeouts: 8 }, ...switches };
    expect(commonOptions([all, all])).toEqual(all);
    expect(commonOptions([all, { ...all, stableLeadership: { silentTimeouts: 4 } }])).toEqual(switches);
    expect(commonOptions([all, { neverLeads: true }])).toEqual({ neverLeads: true });
    expect(commonOptions([all, {}])).toEqual({});
    expect(commonOptions([{ campaignDelay: 3 }, { campaignDelay: 3 }])).toEqual({ campaignDelay: 3 });
    expect(commonOptions([{ campaignDelay: 3 }, { campaignDelay: 5 }])).toEqual({});
  });

  test("survive a restart, and are undone by a rewind", () => {
    const run = runningCluster(3, 1_000_000);
    const before = run.moment.lines;
    run.act(["options 2 never-leads", "crash 2", "restart 2", "timeout 2", "take 2"]);
    expect(run.moment.options.get(2)).toEqual({ neverLeads: true });
    expect(run.moment.outline.get(2)!.role).toBe("follower");
    run.seek(before);
    expect(run.moment.options.get(2)).toBeUndefined();
    expect(() => run.fork().act(["options 2 stable 256"])).toThrow(/255/);
  });
});

describe("stable leadership", () => {
  test("shows an isolated follower as a pre-candidate, whose pre-vote is refused", () => {
    const run = runningCluster(5, 1_000_000);
    const [leader] = leaders(run);
    const other = ALL.find((id) => id !== leader)!;
    run.act(["options * stable 8"]);
    isolate(run, other);
    stepUntil(run, () => run.moment.outline.get(other)!.isPreCandidate);
    expect(roleName(run.moment.outline.get(other))).toBe("pre-candidate");
    expect(notesOf(run)).toContain(`${other} asks who would vote for it in term 2: it has heard no leader in time`);
    const tally = tallies(run.moment.world.servers, run.moment.receivedVotes)[0]!;
    expect(tally).toMatchObject({ who: other, text: `Would vote for ${other} in term 2` });
    expect(tally.majorities[0]!.have).toEqual([other]);
    run.act(["mend", `timeout ${other}`]);
    stepUntil(run, () => [...run.moment.flights.values()].some(({ text }) => text.includes("PreVoteCall")));
    const call = [...run.moment.flights.values()].find(({ text }) => text.includes("PreVoteCall"))!;
    expect(payloadText(call.payload)).toMatch(/Would you vote for me in term 2\? .* Nothing changes by this/);
    stepUntil(run, () => notesOf(run).includes(`would not vote for ${other}: it hears the leader ${leader}`));
    stepUntil(run, () => run.moment.outline.get(other)!.role === "follower");
    expect(notesOf(run)).toContain(`${other} asks no longer: term 1 has a leader`);
    expect(leaders(run)).toEqual([leader]);
  });

  test("makes an isolated leader step down, and the others hold a pre-vote", () => {
    const run = runningCluster(5, 1_000_000);
    const [leader] = leaders(run);
    run.act(["options * stable 8"]);
    isolate(run, leader!);
    stepUntil(run, () => run.moment.outline.get(leader!)!.role === "follower");
    expect(notesOf(run)).toContain(`${leader} no longer leads: no majority has answered it for too long`);
    expect(run.moment.outline.get(leader!)!.currentTerm).toBe(1n);
    stepUntil(run, () => leaders(run).length > 0);
    expect(notesOf(run)).toMatch(/\d would vote for \d in term 2/);
    expect(notesOf(run)).toMatch(/\d stands for election in term 2: \d, \d and \d would vote for it/);
  });

  test("rejects a vote request of a higher term while there is a leader", () => {
    const run = runningCluster(3, 1_000_000);
    const [leader] = leaders(run);
    const [follower, other] = [1, 2, 3].filter((id) => id !== leader);
    run.act([`options ${leader},${other} stable 8`, `timeout ${follower}`]);
    stepUntil(run, () => notesOf(run).includes(`${other} rejects ${follower}: it hears the leader ${leader}`));
    stepUntil(run, () => notesOf(run).includes(`${leader} rejects ${follower}: it is the leader`));
  });
});

describe("a leadership transfer", () => {
  test("makes the target start an election at once, and is reported", () => {
    const run = runningCluster(3, 1_000_000);
    const [leader] = leaders(run);
    const target = [1, 2, 3].find((id) => id !== leader)!;
    run.act(["options * stable 8", `transfer ${leader} ${target}`, `propose ${leader}`]);
    expect(notesOf(run)).toContain(`${leader} transfers leadership to ${target}, and rejects commands meanwhile`);
    expect(notesOf(run)).toContain(`${leader} rejects the command: a leadership transfer is in progress`);
    stepUntil(run, () => run.moment.outline.get(target)!.role === "leader");
    expect(notesOf(run)).toContain(`${target} stands for election in term 2: ${leader} transfers leadership to it`);
    expect(run.moment.broken).toEqual([]);
    const again = playScenario(scenarioText(run));
    expect(leaders(again)).toEqual([target]);
  });

  test("that is impossible or aborted is reported, too", () => {
    const run = runningCluster(3, 1_000_000);
    const [leader] = leaders(run);
    const [follower, other] = [1, 2, 3].filter((id) => id !== leader);
    run.act([`transfer ${follower} ${other}`, `crash ${other}`, `transfer ${leader} ${other}`, `transfer ${leader} -`]);
    run.act([`transfer ${leader} -`, `propose ${leader}`]);
    expect(notesOf(run)).toContain(`${follower} cannot transfer leadership to ${other}`);
    expect(notesOf(run)).toContain(`${leader} aborts the transfer`);
    expect(notesOf(run)).toContain(`${leader} has no transfer to abort`);
    expect(run.moment.requests.at(-1)!.status).toBe("in-progress");
  });
});

test("a truncated AppendEntries request shows its remaining entries", () => {
  const run = runningCluster(3, 1_000_000);
  const [leader] = leaders(run);
  run.act([`propose ${leader} 3`]);
  stepUntil(run, () => [...run.moment.flights.values()].some(({ text }) => text.includes("cmd*3")));
  run.act(["truncate 1"]);
  const texts = [...run.moment.flights.values()].map(({ text }) => text).filter((text) => text.includes("cmd"));
  expect(texts.length).toBeGreaterThan(0);
  for (const text of texts) expect(text).toMatch(/\[cmd\]$/);
});

test.each(["timeout 1", "propose 5"])("asynchronous storage can be switched on at each moment after `%s`", (line) => {
  const run = runningCluster(5, 500_000, { seed: 11 });
  run.act([line]);
  for (let steps = 0; steps < 70; steps += 1) {
    const fork = run.fork();
    changeOptions(fork, ALL, { asynchronousStorage: true });
    fork.runTo(fork.moment.now + 50_000);
    expect(fork.broken).toEqual([]);
    expect(fork.moment.disks.size).toBe(5);
    fork.free();
    run.step();
  }
});

test("an added node gets the options and the bug that all nodes have", () => {
  const run = runningCluster(3, 500_000);
  run.act(["options * stable 4", "options 1 stable 4 never-leads", "flaw * VoteNotStored"]);
  addNode(run, 4);
  expect(scenarioText(run)).toContain("options 4 stable 4\nflaw 4 VoteNotStored\n");
});
