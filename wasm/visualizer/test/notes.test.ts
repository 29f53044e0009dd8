import { expect, test } from "vitest";
import { recordingOf } from "../src/engine/export.js";
import { Playback } from "../src/engine/playback.js";
import { parseRecording } from "../src/engine/recording.js";
import type { Timeline } from "../src/engine/timeline.js";
import { notesBefore } from "../src/model/describe.js";
import { situation } from "../src/model/situation.js";
import { stageTable } from "../src/model/stage.js";
import { runningCluster } from "./tools.js";

const texts = ({ moment }: Timeline) => moment.notes.map(({ text }) => text);

test("lost heartbeats are counted in one line for each node, so the election stays among the events", () => {
  const run = runningCluster(5, 1_000_000);
  const leader = run.cluster.leader!;
  for (const id of [leader, (leader % 5) + 1]) run.cluster.crash(id);
  run.runTo(5_000_000);
  for (const timeline of [run, new Playback(parseRecording([...recordingOf(run)].join("")), notesBefore)]) {
    expect(texts(timeline).slice(-20).join()).toContain(`${run.cluster.leader} leads term`);
    expect(timeline.moment.notes.slice(-2).map(({ count }) => count! > 50)).toEqual([true, true]);
  }
});

test("links work again only after one was cut", () => {
  const run = runningCluster(3, 1_000_000);
  run.cluster.partition([1], [2, 3]);
  expect(texts(run)).not.toContain("All links work again.");
  run.cluster.mend();
  expect(texts(run).at(-1)).toBe("All links work again.");
});

test("a single node does not agree with others", () => {
  const run = runningCluster(1, 1_000_000);
  run.propose(1, ["x = 7"]);
  run.runTo(1_100_000);
  expect(situation(run.servers, run.moment).headline).toMatch(/^The only node has x = 7/);
});

test("the log of a deposed leader marks no entry of a later term as different", () => {
  const run = runningCluster(5, 1_000_000);
  const old = run.cluster.leader!;
  run.cluster.partition(
    [old],
    [1, 2, 3, 4, 5].filter((id) => id !== old),
  );
  run.runTo(2_000_000);
  run.cluster.crash(run.cluster.leader!);
  const cells = stageTable(run.servers, run.moment, false).rows.flatMap(({ cells }) => cells);
  expect([run.cluster.leader, cells.filter(({ isDivergent }) => isDivergent)]).toEqual([old, []]);
});
