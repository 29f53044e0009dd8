import { describe, expect, test } from "vitest";
import { WITH_WITNESS } from "../src/engine/acts.js";
import { recordingOf } from "../src/engine/export.js";
import { Playback } from "../src/engine/playback.js";
import { parseRecording } from "../src/engine/recording.js";
import type { Timeline } from "../src/engine/timeline.js";
import { playLesson } from "../src/lessons/play.js";
import { witness } from "../src/lessons/witness.js";
import { notesBefore } from "../src/model/describe.js";
import { logTable } from "../src/model/log.js";
import { witnessStatuses } from "../src/model/witness.js";
import { leaders, started } from "./tools.js";

function status(run: Timeline): string {
  const statuses = witnessStatuses(run.servers, (from, to) => run.isCut(from, to));
  return statuses.map(({ text }) => text).join();
}

const RESTS = "Witness 3 rests: it stores no new position while the servers keep up.";
const STANDS_IN = "Witness 3 stands in for 1: the newest entries are only on the disk of 2.";
const WAITS = "Server 1 must wait for 2: witness 3 votes only for a server that has entry 2/6.";

describe("the lesson on the witness", () => {
  const { run, marks } = playLesson(witness);
  const end = marks.at(-1)!;
  const recording = new Playback(parseRecording([...recordingOf(run)].join("")), notesBefore);

  test.each([
    ["as it is played", run],
    ["as a recording", recording],
  ])("shows what it says, %s", (_, timeline) => {
    const shown = marks.slice(2, -1).map(({ time }) => {
      timeline.seekTime(time);
      const { witnessed, cells, snapshot } = logTable(timeline.servers, new Map(), 24).rows[2]!;
      expect([cells.size, snapshot]).toEqual([0, 0]);
      return [witnessed?.index, status(timeline)];
    });
    expect(shown).toEqual([
      [0n, RESTS],
      [0n, "Witness 3 can stand in for 1."],
      [6n, STANDS_IN],
      [6n, STANDS_IN],
      [6n, WAITS],
      [6n, RESTS],
    ]);
  });

  test("is narrated with everything that the witness stores", () => {
    run.seek(end.lines, end.time);
    expect(run.moment.notes.map(({ text }) => text)).toEqual(
      expect.arrayContaining([
        "Witness 3 stores term 2, its vote for 2 and no position.",
        "Witness 3 stands in for a server: it stores position 2/6, but not the entry.",
        "The command at 2/6 is committed: a majority has stored it, or its position.",
        "3 would not vote for 1: it has stored position 2/6, and the log of 1 ends at 1/4.",
      ]),
    );
    recording.seek(recording.length);
    const texts = recording.moment.notes.map(({ text }) => text);
    expect(texts).toContain("Witness 3 stores term 2, its vote for 2 and position 2/6.");
  });
});

test("a server also waits for one that is cut off, and the status agrees with who can lead", () => {
  const run = started(3, 1_000_000, WITH_WITNESS);
  const first = leaders(run)[0]!;
  const second = 3 - first;
  const play = (...lines: string[]): [string, number[]] => {
    run.act(lines);
    run.runTo(run.moment.now + 1_500_000);
    return [status(run), leaders(run)];
  };
  expect(play(`cut ${first}<->*`)).toEqual([expect.stringContaining(`stands in for ${first}`), [second]]);
  expect(play("mend", `cut ${second}<->*`)).toEqual([expect.stringContaining(`${first} must wait for ${second}`), []]);
  expect(play("mend")).toEqual([RESTS, [second]]);
  expect(play("cut 3<->*")).toEqual([expect.stringContaining("Witness 3 is cut off"), [second]]);
  expect(play("crash 3")).toEqual([expect.stringContaining("Witness 3 is down"), [second]]);
  expect(run.moment.broken).toEqual([]);
});

test("a leader does not wait if the events of its witness come first", () => {
  const lines = [
    { node: 1, did: "crash" },
    { node: 2, did: "note", now: "2 leader t2 vote 2 commit 1 snapshot {1,2,3} log 1/1[term(2)]" },
    { node: 3, did: "note", now: "3 follower t2 vote 2 commit 0 snapshot {} log 2/3[]", witness: true },
  ].map((event, at) => JSON.stringify({ at, ...event }));
  expect(status(new Playback(parseRecording(lines.join("\n")), notesBefore))).toBe(STANDS_IN);
});

test("a cluster without a witness has no status", () => expect(status(started(3, 500_000))).toBe(""));
