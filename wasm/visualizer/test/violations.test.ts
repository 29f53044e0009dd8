import { expect, test } from "vitest";
import { forgetVote } from "../src/engine/demos.js";
import type { Run } from "../src/engine/run.js";
import { electionRestriction } from "../src/lessons/election-restriction.js";
import { playLesson } from "../src/lessons/play.js";
import { situation } from "../src/model/situation.js";
import { runningCluster } from "./tools.js";

const headline = (run: Run): string => situation(run.servers, run.moment).headline;

/** The run in which nodes 2 and 3 have just refused node 5, which lacks the committed x = 8. */
function afterRefusal(): Run {
  const { run, marks } = playLesson(electionRestriction);
  run.seek(marks[4]!.lines, marks[4]!.time);
  return run.fork();
}

function twoLeaders(): Run {
  const run = runningCluster(3, 1_000_000);
  forgetVote(run);
  return run;
}

function incompleteLeader(): Run {
  const run = afterRefusal();
  run.act(["flaw * ComparesOnlyIndexes", "timeout 5"]);
  return run;
}

test.each([
  ["Election Safety is broken: nodes 2 and 1 lead term 2.", twoLeaders],
  ["Leader Completeness is broken: node 5 leads without x = 8, which was committed at index 3.", incompleteLeader],
  [
    "State Machine Safety is broken: node 5 commits x = 6 at index 2, where an entry of term 2 was committed.",
    () => playLesson(electionRestriction).run.fork(),
  ],
])("the headline and the events say: %s", (sentence, start) => {
  const run = start();
  run.runTo(run.moment.now + 200_000);
  expect(headline(run)).toBe(sentence);
  const notes = run.moment.notes.filter(({ kind }) => kind === "broken").map(({ text }) => text);
  expect(notes).toContain(sentence);
  expect(notes.join("\n")).not.toMatch(/\d\/\d|\bt\d|[{[#]/);
});

test("a saved run with stalled timers says how to get a leader", () => {
  expect(headline(afterRefusal())).toContain("Time out now");
});
