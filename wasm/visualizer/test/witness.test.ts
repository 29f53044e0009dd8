import { describe, expect, test } from "vitest";
import { WITH_WITNESS } from "../src/engine/new-cluster.js";
import { recordingOf } from "../src/engine/export.js";
import { Playback } from "../src/engine/playback.js";
import { parseRecording } from "../src/engine/recording.js";
import { playScenario } from "../src/engine/scenario.js";
import type { Timeline } from "../src/engine/timeline.js";
import { playLesson } from "../src/lessons/play.js";
import { witness } from "../src/lessons/witness.js";
import { describeRow, notesBefore } from "../src/model/describe.js";
import { logTable } from "../src/model/log.js";
import { tallies } from "../src/model/majorities.js";
import { witnessStatuses } from "../src/model/witness.js";
import { flightText, witnessLabel } from "../src/model/words.js";
import { fileText, leaders, runningCluster } from "./tools.js";

function status(run: Timeline): string {
  const statuses = witnessStatuses(run.servers, (from, to) => run.isCut(from, to));
  return statuses.map(({ text }) => text).join();
}

const IDLE = "Witness 3 is idle: it stores no new position while the servers keep up.";
const STANDS_IN = "Witness 3 stands in for 1: the newest entries are only on the disk of 2.";
const WAITS = "Server 1 must wait for 2: witness 3 votes only for a server that has entry 6 of term 2.";
const GRANTED = "Witness 3 stands in for 1: it has let 2 commit alone, and would not vote for 1.";

describe("the lesson on the witness", () => {
  const { run, marks } = playLesson(witness);
  const end = marks[7]!;
  const recording = new Playback(parseRecording([...recordingOf(run)].join("")), notesBefore);

  test.each([
    ["as it is played", run],
    ["as a recording", recording],
  ])("shows the position and status of the witness at each step, %s", (_, timeline) => {
    const shown = marks.slice(2).map(({ time }) => {
      timeline.seekTime(time);
      const { witnessed, cells, snapshot } = logTable(timeline.servers, new Map(), 24).rows[2]!;
      expect([cells.size, snapshot]).toEqual([0, 0]);
      return [witnessed?.index, status(timeline)];
    });
    expect(shown).toEqual([
      [0n, IDLE],
      [0n, "Witness 3 can stand in for 1."],
      [6n, STANDS_IN],
      [6n, STANDS_IN],
      [6n, WAITS],
      [6n, IDLE],
      [14n, GRANTED],
    ]);
    expect(logTable(timeline.servers, new Map(), 24).rows[2]!.witnessed).toMatchObject({
      label: "lets node 2 commit alone from entry 14",
      counted: [15, 16, 17],
    });
    expect(timeline.servers[1]!.node!.matchIndexes.get(3n)).toBe(17n);
    expect(tallies(timeline.servers, new Map())).toMatchObject([
      { text: "Voters that count for entry 17 of leader 2", majorities: [{ have: [2, 3] }] },
    ]);
  });

  test("is narrated with everything that the witness stores", () => {
    run.seek(end.lines, end.time);
    expect(run.moment.notes.map(({ text }) => text)).toEqual(
      expect.arrayContaining([
        "Witness 3 stores term 2, its vote for 2 and no position.",
        "Witness 3 stands in for a server: it stores position 2/6, but not the entry.",
        "x = 9 is committed: a majority has stored it, or its position.",
        "3 would not vote for 1: it has stored position 2/6, and the log of 1 ends at 1/4.",
      ]),
    );
    recording.seekTime(end.time);
    const texts = recording.moment.notes.map(({ text }) => text);
    expect(texts).toContain("Witness 3 stores term 2, its vote for 2 and position 2/6.");
  });
});

describe("a grant", () => {
  const scenario = fileText("scenarios/a-leader-goes-on-alone.txt").replaceAll(/^ {2}.*\n/gm, "");
  const untilRefusal = scenario.slice(0, scenario.indexOf("mend\n"));
  /** The scenario up to the refused vote and then these lines, as it is played and as a recording. */
  const played = (lines: string): Timeline[] => {
    const run = playScenario(untilRefusal + lines);
    return [run, new Playback(parseRecording([...recordingOf(run)].join("")), notesBefore)];
  };

  test("is narrated from the request to the end", () => {
    const { moment } = playScenario(scenario.replaceAll(/^settle$/gm, "deliver\ndeliver\nsettle"));
    expect(moment.notes.map(({ text }) => text)).toEqual(
      expect.arrayContaining([
        "1 asks for a grant to commit alone from position 1/9. Witness 3 stores the grant, and each of its replies now acknowledges the entries that 1 had stored before its request.",
        "1 commits up to index 10: it holds a grant, so its own disk and a reply of the witness are enough.",
        "The command at 1/10 is committed: a leader with a grant has stored it.",
        "1 no longer holds a grant. Witness 3 stores position 1/10, and votes for any log that reaches it.",
      ]),
    );
    const [run] = played("timeout 2\ndeliver 2->3\n");
    expect(run!.moment.notes.at(-1)!.text).toBe(
      "3 would not vote for 2: it has let 1 commit alone in term 1, and 2 has no entry of a later term.",
    );
  });

  test("has its messages described in words, with `end` for the highest index", () => {
    const { trace, moment } = played("")[1]!;
    const rows = Array.from({ length: trace.length }, (_, row) => describeRow(trace, row)).join("\n");
    expect(rows).toContain("1 to 3: No other server keeps up in term 1. Let me commit alone from position 1/9.");
    expect(rows).toContain(
      "3 to 1: You can commit alone: I acknowledge every entry that you had stored before your request.",
    );
    expect(rows).toContain(
      "Witness 3 stores term 1, its vote for 1 and position 1/9, from which it has let 1 commit alone.",
    );
    expect(rows).not.toMatch(/\d{20}/);
    const text = `3 t1 #9 AppendEntriesReply last 1/${2n ** 64n - 1n}`;
    expect(flightText({ from: 3, text }, moment.witnesses)).toBe("3 t1 #9 AppendEntriesReply last 1/end");
    expect(flightText({ from: 2, text }, moment.witnesses)).toBe(text);
  });

  test.each([
    [
      "mend\ncrash 1\n",
      "Server 2 must wait for 1: witness 3 has let 1 commit alone, and does not know",
      "lets node 1 commit alone from entry 9",
    ],
    ["crash 3\n", "Witness 3 is down: it has let 1 commit alone", "lets node 1 commit alone from entry 9"],
    ["mend\ntimeout 1\nsettle\n", IDLE, "has the position of entry 10 in term 1"],
    ["mend\ncrash 1\nrestart 1\ntimeout 1\nsettle\n", IDLE, "has the position of entry 9 in term 1"],
  ])("has a status after the other server has passed the position, and %j", (lines, text, label) => {
    for (const timeline of played(lines)) {
      expect([status(timeline), witnessLabel(timeline.servers[2]!)]).toEqual([expect.stringContaining(text), label]);
    }
  });
});

test("a server also waits for a partitioned server, and the status agrees with who can lead", () => {
  const run = runningCluster(3, 1_000_000, WITH_WITNESS);
  const first = leaders(run)[0]!;
  const second = 3 - first;
  const play = (...lines: string[]): [string, number[]] => {
    run.act(lines);
    run.runTo(run.moment.now + 1_500_000);
    return [status(run), leaders(run)];
  };
  expect(play(`cut ${first}<->*`)).toEqual([expect.stringContaining(`stands in for ${first}`), [second]]);
  expect(play("mend", `cut ${second}<->*`)).toEqual([expect.stringContaining(`${first} must wait for ${second}`), []]);
  expect(play("mend")).toEqual([IDLE, [second]]);
  expect(play("cut 3<->*")).toEqual([expect.stringContaining("Witness 3 is cut off"), [second]]);
  expect(play("crash 3")).toEqual([expect.stringContaining("Witness 3 is down"), [second]]);
  expect(run.moment.broken).toEqual([]);
});

test("a leader is not shown as waiting if its witness is ahead of it in a recording", () => {
  const lines = [
    { node: 1, did: "crash" },
    { node: 2, did: "note", now: "2 leader t2 vote 2 commit 1 snapshot {1,2,3} log 1/1[term(2)]" },
    { node: 3, did: "note", now: "3 follower t2 vote 2 commit 0 snapshot {} log 2/3[]", witness: true },
  ].map((event, at) => JSON.stringify({ at, ...event }));
  expect(status(new Playback(parseRecording(lines.join("\n")), notesBefore))).toBe(STANDS_IN);
});

test("a cluster without a witness has no status", () => expect(status(runningCluster(3, 500_000))).toBe(""));
