import { describe, expect, test } from "vitest";
import type { Run } from "../src/engine/run.js";
import { playScenario, scenarioText } from "../src/engine/scenario.js";
import { backEvent, stepEvent } from "../src/engine/steps.js";
import { tallies } from "../src/model/majorities.js";
import { refusedBy, withheld, writeText } from "../src/model/storage.js";
import { crashPointsOfWrites } from "../src/model/crash-points.js";
import { leaders, visibleState, runningCluster } from "./tools.js";

const SLOW_DISK = "#: disk 40000";

/** Three nodes with asynchronous storage: the leader, and the others. */
function asynchronousCluster(...lines: string[]): {
  run: Run;
  leader: number;
  follower: number;
  otherFollower: number;
} {
  const run = runningCluster(3, 1_000_000);
  const [leader] = leaders(run) as [number];
  const [follower, otherFollower] = [1, 2, 3].filter((id) => id !== leader) as [number, number];
  run.act(["options * asynchronous", SLOW_DISK, ...lines]);
  return { run, leader, follower, otherFollower };
}

const server = (run: Run, id: number) => run.moment.world.server(BigInt(id))!;
const notesOf = (run: Run): string => run.moment.notes.map(({ text }) => text).join("\n");

function stepUntil(run: Run, condition: () => boolean): void {
  for (let steps = 0; steps < 5_000; steps += 1) {
    if (condition()) return;
    run.step();
  }
  throw new Error(`timed out waiting for: ${condition}`);
}

describe("asynchronous storage", () => {
  test("withholds an acknowledgement until the pending write is durable", () => {
    const { run, leader, follower } = asynchronousCluster();
    run.act([`propose ${leader} 2`]);
    stepUntil(run, () => server(run, follower).writes.length > 0);
    const { writes } = server(run, follower);
    const last = server(run, leader).node!.log.lastPosition.index;
    expect(writes.map(writeText)).toEqual([`entries ${last - 1n} to ${last}`]);
    expect(withheld(server(run, follower))).toEqual([`that it has entries ${last - 1n} to ${last}`]);
    expect(withheld(server(run, leader))).toEqual([`its own part of a majority for entries ${last - 1n} to ${last}`]);
    const messageTexts = (): string[] => [...run.moment.flights.values()].map(({ text }) => text);
    expect(messageTexts().filter((text) => text.includes(`Reply last 1/${last}`))).toEqual([]);
    const tally = tallies(run.moment.world.servers, run.moment.receivedVotes)[0]!;
    expect(tally.majorities[0]!.have).toEqual([]);
    const writtenAt = run.moment.disks.get(follower)!.doneAt!;
    expect(writtenAt - run.moment.now).toBe(40_000);
    const isAcknowledgement = (text: string): boolean =>
      text.startsWith(`${leader} < ${follower}`) && text.includes(`Reply last 1/${last}`);
    stepUntil(run, () => messageTexts().some(isAcknowledgement));
    expect(run.moment.now).toBe(writtenAt);
    expect(withheld(server(run, follower))).toEqual([]);
    stepUntil(run, () => notesOf(run).includes(`commits up to index ${last}`));
    expect(run.moment.broken).toEqual([]);
  });

  test("does not stop the heartbeats of a leader whose disk is slow; without it, they stop", () => {
    const heartbeats = (run: Run, leader: number): number => {
      let count = 0;
      const end = run.moment.now + 400_000;
      while ((run.nextAt ?? Infinity) <= end) {
        run.step();
        if (run.history.line(run.length - 1) === `timeout ${leader}`) count += 1;
      }
      return count;
    };
    const { run, leader } = asynchronousCluster();
    run.act(["#: election 900000 900000", `#: stick ${leader}`, `propose ${leader}`]);
    expect(heartbeats(run, leader)).toBeGreaterThanOrEqual(7);
    const waiting = runningCluster(3, 1_000_000);
    const [stopped] = leaders(waiting) as [number];
    waiting.act(["#: election 900000 900000", `#: stick ${stopped}`, `propose ${stopped}`]);
    expect(heartbeats(waiting, stopped)).toBeLessThanOrEqual(1);
  });

  test("shows the vote that waits for the disk", () => {
    const { run, leader, follower, otherFollower } = asynchronousCluster("#: disk 150000");
    run.act([`crash ${leader}`, `timeout ${follower}`]);
    stepUntil(run, () => withheld(server(run, follower)).length > 0);
    const { currentTerm } = server(run, follower).node!;
    expect(withheld(server(run, follower))).toEqual([`its vote request in term ${currentTerm}`]);
    expect(server(run, follower).writes.map(writeText)).toEqual([`term ${currentTerm}, the vote for ${follower}`]);
    stepUntil(run, () => withheld(server(run, otherFollower)).length > 0);
    expect(withheld(server(run, otherFollower))).toEqual([`its vote for ${follower} in term ${currentTerm}`]);
  });

  test("keeps only the chosen part of the pending writes in a crash", () => {
    const { run, leader, follower } = asynchronousCluster();
    run.act([`#: stick ${follower}`, `propose ${leader} 4`]);
    stepUntil(run, () => server(run, follower).writes.length === 1);
    const before = server(run, follower).disk.log.lastPosition.index;
    const crashPoints = crashPointsOfWrites(server(run, follower));
    expect(crashPoints).toEqual([
      { label: "none of the pending writes", point: {} },
      { label: `2 of entries ${before + 1n} to ${before + 4n}`, point: { writes: 0, entries: 2 } },
      { label: "all of it, not reported", point: { writes: 1 } },
    ]);
    const stored = crashPoints.map(({ point }) => {
      const fork = run.fork();
      fork.cluster.crash(follower, point);
      expect(notesOf(fork)).toContain(`${follower} crashed: data that was not stored is lost`);
      expect(fork.moment.disks.has(follower)).toBe(false);
      return Number(server(fork, follower).disk.log.lastPosition.index - before);
    });
    expect(stored).toEqual([0, 2, 4]);
    expect(run.moment.disks.has(follower)).toBe(true);
    run.cluster.crash(follower);
    const loss = "data that was not stored is lost, including a pending write.";
    expect(notesOf(run)).toContain(`${follower} crashed: ${loss}`);
  });

  test("commits once a frozen disk is thawed", () => {
    const { run, leader, follower, otherFollower } = asynchronousCluster();
    run.act([`#: stick ${follower}`, `#: stick ${otherFollower}`, `propose ${leader}`]);
    run.runTo(run.moment.now + 300_000);
    const last = server(run, leader).node!.log.lastPosition.index;
    expect(run.moment.outline.get(leader)!.commitIndex).toBe(last - 1n);
    run.act([`#: unstick ${follower}`]);
    stepUntil(run, () => run.moment.outline.get(leader)!.commitIndex === last);
    expect(server(run, otherFollower).writes.length).toBeGreaterThan(0);
    expect(() => run.act(["#: stick 9"])).toThrow(/no node 9/);
  });

  test("counts the leader itself when its disk has reported", () => {
    const { run, leader } = asynchronousCluster();
    run.act([`#: stick ${leader}`, `propose ${leader}`]);
    stepUntil(run, () => server(run, leader).writes.length > 0);
    const have = () => tallies(run.moment.world.servers, run.moment.receivedVotes)[0]!.majorities[0]!.have;
    run.act([`write ${leader}`]);
    expect(server(run, leader).writes).toEqual([]);
    expect(have()).toEqual([]);
    run.act([`report ${leader}`]);
    expect(have()).toEqual([leader]);
  });

  test("replays to the same state after a rewind, and from a scenario", () => {
    const { run, leader, follower } = asynchronousCluster();
    run.act([`propose ${leader} 3`, `#: stick ${follower}`]);
    run.runTo(run.moment.now + 120_000);
    run.act([`#: unstick ${follower}`]);
    for (let steps = 0; steps < 30; steps += 1) stepEvent(run);
    const { lines } = run.moment;
    const seen = [visibleState(run), run.moment.disks, [...run.moment.stuck]];
    const again = playScenario(scenarioText(run));
    expect([visibleState(again), again.moment.disks, [...again.moment.stuck]]).toEqual(seen);
    run.seek(lines - 40);
    run.seek(lines);
    expect([visibleState(run), run.moment.disks, [...run.moment.stuck]]).toEqual(seen);
    // A report belongs to the write before it, so no step ends between the two.
    expect(run.history.line(run.length - 1)).not.toMatch(/^write/);
    while (!run.history.line(run.moment.lines - 1).startsWith("report")) run.seek(run.moment.lines - 1);
    backEvent(run);
    expect(run.history.line(run.moment.lines)).toMatch(/^write/);
  });
});

describe("a lost tail", () => {
  test("is rejected by a leader with that option, and shown", () => {
    const run = runningCluster(3, 1_000_000);
    const [leader] = leaders(run) as [number];
    const follower = [1, 2, 3].find((id) => id !== leader)!;
    run.act(["options * refuses-lost-tail events", `propose ${leader} 3`]);
    run.runTo(run.moment.now + 200_000);
    run.act([`crash ${follower}`]);
    const { log } = server(run, follower).disk;
    run.cluster.restart(follower, 1);
    const last = log.lastPosition.index - 1n;
    expect(notesOf(run)).toContain(`${follower} came back from a disk whose log ends at 1/${last}.`);
    expect(server(run, follower).node!.log.lastPosition.index).toBe(last);
    stepUntil(run, () => run.moment.outline.get(leader)!.lostTails.length > 0);
    expect(refusedBy(run.moment.world.servers, BigInt(follower))).toBe(BigInt(leader));
    expect(refusedBy(run.moment.world.servers, BigInt(leader))).toBeUndefined();
    expect(notesOf(run)).toContain(`${leader} rejects ${follower}, which has lost entries that it had acknowledged`);
    expect(run.moment.nodeEvents.get(leader)!.at(-1)!.text).toMatch(/lost/);
    run.runTo(run.moment.now + 300_000);
    expect(server(run, follower).node!.log.lastPosition.index).toBe(last);
  });

  test("is repaired by a leader that does not refuse", () => {
    const run = runningCluster(3, 1_000_000);
    const [leader] = leaders(run) as [number];
    const follower = [1, 2, 3].find((id) => id !== leader)!;
    run.act([`propose ${leader} 3`]);
    run.runTo(run.moment.now + 200_000);
    run.act([`crash ${follower}`]);
    run.cluster.restart(follower, 1);
    run.runTo(run.moment.now + 300_000);
    const { lastPosition } = server(run, leader).node!.log;
    expect(server(run, follower).node!.log.lastPosition).toEqual(lastPosition);
    expect(run.moment.outline.get(leader)!.lostTails).toEqual([]);
  });
});

describe("the events of a node", () => {
  test("are kept for each node, and shown", () => {
    const run = runningCluster(5, 1_000_000, {});
    const [leader] = leaders(run) as [number];
    expect(run.moment.nodeEvents.size).toBe(0);
    const target = leader === 4 ? 5 : 4;
    run.act(["options * stable 4 events", `transfer ${leader} ${target}`]);
    stepUntil(run, () => run.moment.outline.get(target)!.role === "leader");
    stepUntil(run, () => (run.moment.nodeEvents.get(leader)?.length ?? 0) >= 2);
    const reported = run.moment.nodeEvents.get(target)!.map(({ text }) => text);
    expect(reported).toContainEqual(expect.stringMatching(/leader.*t2/));
    const leaderEvents = run.moment.nodeEvents.get(leader)!.map(({ text }) => text);
    expect(leaderEvents).toContainEqual(expect.stringMatching(/^stepped down from t1: /));
    expect(leaderEvents).toContain(`transfer to ${target}: done`);
    expect(notesOf(run)).toContain(`${leader} reports: transfer to ${target}: done.`);
  });

  test("name the frozen disk as the reason why a leader stepped down", () => {
    const { run, leader, follower, otherFollower } = asynchronousCluster("options * stable 4 asynchronous events");
    run.act([`#: stick ${leader}`, `propose ${leader}`]);
    stepUntil(run, () => run.moment.outline.get(leader)!.role === "follower");
    expect(notesOf(run)).toContain(`${leader} no longer leads: its own disk has not reported for too long`);
    expect(run.moment.nodeEvents.get(leader)!.at(-1)!.text).toBe("stepped down from t1: the storage does not report");
    stepUntil(run, () => leaders(run).some((id) => id === follower || id === otherFollower));
  });
});
