import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { checkRecording } from "../src/engine/check.js";
import { forgetVote } from "../src/engine/demos.js";
import { recordingOf } from "../src/engine/export.js";
import { CheckerInput } from "../src/engine/findings.js";
import { Incoming, Live } from "../src/engine/live.js";
import { Playback } from "../src/engine/playback.js";
import { parseRecording } from "../src/engine/recording.js";
import type { Run } from "../src/engine/run.js";
import { LESSONS } from "../src/lessons/index.js";
import { playLesson } from "../src/lessons/play.js";
import { notesBefore } from "../src/model/describe.js";
import { verdictText } from "../src/model/guarantees.js";
import { situation } from "../src/model/situation.js";
import { stageTable } from "../src/model/stage.js";
import { initSync } from "../src/wasm/rules.js";
import { runningCluster } from "./tools.js";

initSync({ module: readFileSync(new URL("../src/wasm/rules_bg.wasm", import.meta.url)) });

const linesOf = (run: Run) => [...recordingOf(run)].join("").trimEnd().split("\n");
const headline = ({ servers, moment }: Playback) => situation(servers, moment).headline;

function check<T extends Playback>(playback: T): T {
  const input = new CheckerInput(playback.events);
  playback.findings = input.findings(checkRecording(input.takeNew()));
  return playback;
}

const open = (lines: readonly string[]) => check(new Playback(parseRecording(lines.join("\n")), notesBefore));

function twoLeaders(): string[] {
  const run = runningCluster(3, 1_000_000);
  forgetVote(run);
  return linesOf(run);
}

/** As if each node had written its own file. */
const byNode = (lines: string[]) => lines.toSorted((one, other) => JSON.parse(one).node - JSON.parse(other).node);

test("two leaders in one term break Election Safety, from the moment at which the second one leads", () => {
  const playback = open(twoLeaders());
  const { line } = playback.broken.find(({ property }) => property === "Election Safety")!;
  const leaders = () => playback.servers.filter(({ node }) => node?.role === "leader").length;
  playback.seek(line);
  expect([leaders(), headline(playback)]).toEqual([1, expect.not.stringContaining("Election Safety")]);
  playback.seek(line + 1);
  expect([leaders(), headline(playback)]).toEqual([2, expect.stringMatching(/^Election Safety is broken: nodes/)]);
});

test("a violation has the same evidence if the files of the nodes are joined", () => {
  const evidence = (lines: string[]) =>
    open(lines)
      .broken.map(({ evidence }) => evidence.toSorted())
      .sort();
  expect(evidence(twoLeaders())).not.toEqual([]);
  expect(evidence(byNode(twoLeaders()))).toEqual(evidence(twoLeaders()));
});

test.each(LESSONS)("the recording of the lesson $name breaks a rule only if it plants a bug", (lesson) => {
  const { broken } = open(linesOf(playLesson(lesson).run));
  expect(broken.length > 0).toBe(lesson.name === "election-restriction");
});

test("a running cluster is not blamed for the gaps in the summary of its past", () => {
  const state = (role: string, log: string) =>
    `1 ${role} t1 vote 1 commit 0 snapshot {} log 0/0[config({1,2,3})${log}]`;
  const call = "1 t1 #1 RequestVoteCall last 0/1";
  const summary = [
    { at: 1, node: 1, did: "start" },
    { at: 2, node: 1, did: "send", to: 2, message: call, now: state("candidate", "") },
  ];
  // The vote has arrived between the summary and this event.
  const elected = { at: 9, node: 1, did: "note", now: state("leader", " term(1)") };
  const broken = (stream: object[]) => {
    const incoming = new Incoming();
    incoming.push(stream.map((event) => `${JSON.stringify(event)}\n`).join(""), 0);
    return check(new Live(incoming.take(1_000), notesBefore)).broken.map(({ property }) => property);
  };
  expect(broken([{ cut: [] }, ...summary, elected])).toEqual(["A majority elects"]);
  expect(broken([...summary, { cut: [] }, elected])).toEqual([]);
});

test("a leader that was killed, and so has recorded no crash, does not go on leading", () => {
  const run = runningCluster(3, 1_000_000);
  const killed = run.cluster.leader!;
  run.cluster.crash(killed);
  run.runTo(3_000_000);
  const isRecorded = (line: string) => !/"did":"(crash|drop)"/.test(line);
  const playback = open(linesOf(run).filter(isRecorded));
  expect(headline(playback)).toMatch(`Node ${run.cluster.leader} leads`);
  expect(stageTable(playback.servers, playback.moment, true).rows[killed - 1]!.name).toBe("unknown");
  playback.seekTime(900_000);
  expect(headline(playback)).toMatch(`Node ${killed} leads`);
});

describe("a recording without states", () => {
  const run = runningCluster(3, 1_000_000);
  const lines = linesOf(run).map((line) => JSON.stringify({ ...JSON.parse(line), now: undefined }));
  const rows = ({ servers, moment }: Playback) =>
    stageTable(servers, moment, true).rows.map(({ name, detail, value }) => `${name}; ${detail}; ${value}`);

  test("leaves the rules on logs unchecked", () => {
    const { rules } = open(lines).findings!;
    const isChecked = (name: string) => rules.find((rule) => rule.name === name)!.isChecked;
    expect(["Election Safety", "Leader Append-Only"].map(isChecked)).toEqual([true, false]);
    expect(verdictText(open(lines.slice(0, 3)).findings!)).toMatch(/nothing is checked/);
  });

  test("shows no log, commit index or membership, and a role only after a message tells it", () => {
    const playback = open(lines);
    const term = run.moment.outline.get(1)!.currentTerm;
    expect(rows(playback).sort()).toEqual(
      ["follower", "follower", "leader"].map((role) => `${role}; term ${term}, log unknown; ?`),
    );
    expect(headline(playback)).toBe(`Node ${run.cluster.leader} leads term ${term}.`);
    playback.seekTime(1_000);
    expect(rows(playback)).toEqual(Array(3).fill("unknown; not recorded; ?"));
    expect(headline(playback)).toMatch(/^No leader is known/);
  });

  test("does not crown a leader that asks for pre-votes", () => {
    const node = run.cluster.leader!;
    const term = run.moment.outline.get(node)!.currentTerm;
    const message = `${node} t${term + 1n} #9 PreVoteCall last ${term}/2`;
    const asks = JSON.stringify({ at: 2_000_000, node, did: "send", to: (node % 3) + 1, message });
    expect(rows(open([...lines, asks]))[node - 1]).toMatch(`pre-candidate; term ${term},`);
  });

  test("does not crown a leader that has long sent nothing", () => {
    const note = JSON.stringify({ at: 4_000_000, node: run.cluster.leader, did: "note", text: "stopped" });
    expect(headline(open([...lines, note]))).toMatch(/^No leader is known/);
  });

  test("does not crown a leader that has restarted", () => {
    const node = run.cluster.leader!;
    const restart = ["crash", "start"].map((did) => JSON.stringify({ at: 2_000_000, node, did }));
    expect(rows(open([...lines, ...restart]))[node - 1]).toMatch(/^unknown/);
  });
});
