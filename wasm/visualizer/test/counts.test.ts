import { describe, expect, test } from "vitest";
import { electionRestriction } from "../src/lessons/election-restriction.js";
import { figure8 } from "../src/lessons/figure-8.js";
import { LESSONS } from "../src/lessons/index.js";
import { type Lesson, stepsOf } from "../src/lessons/lesson.js";
import { playLesson, startExercise } from "../src/lessons/play.js";
import { clientView } from "../src/model/client.js";
import { counted } from "../src/model/counts.js";
import { stageTable } from "../src/model/stage.js";

const NUMBERS = ["none", "one", "two", "three", "four", "five", "six", "seven"];
const NUMBER = `(${NUMBERS.join("|")})`;

/** The text of each step, and what the stage shows at its end. An exercise is shown at its start. */
function scenes(lesson: Lesson) {
  const { run: script, marks } = playLesson(lesson);
  return stepsOf(lesson).map((step, at) => {
    const run = step === lesson.exercise ? startExercise(lesson) : script;
    if (run === script) run.seek(marks[at]!.lines, marks[at]!.time);
    const plain = (text: string): string => text.replaceAll(/\[\[([^|\]]*)[^\]]*\]\]/g, "$1").toLowerCase();
    return {
      step,
      headline: plain(step.headline),
      text: plain(`${step.headline} ${step.explanation}`),
      tallies: counted(step.counts ?? [], run.servers, run.moment),
      rows: stageTable(run.servers, run.moment, false).rows,
      calls: clientView(run.moment).calls.map(({ command, outcome }) => `${command} ${outcome}`),
    };
  });
}

type Scene = ReturnType<typeof scenes>[number];

describe.each(LESSONS)("in each step of $name", (lesson) => {
  const all = scenes(lesson);

  test("the text names what the stage counts", () => {
    for (const { step, text, tallies } of all) {
      expect(tallies, text).toHaveLength(step.counts?.length ?? 0);
      for (const tally of tallies) {
        const [, candidate] = /^(?:Votes|Would vote) for (\d)/.exec(tally.text) ?? [];
        const [entry] = /x = \d+|entry of term \d+|joint entry|new list|read/.exec(tally.text) ?? [];
        if (candidate === undefined) {
          expect(text).toContain(entry);
        } else {
          expect(text).toMatch(/vote|elect|candidate/);
          expect(text).toMatch(new RegExp(`nodes? (\\d and )?${candidate}|server ${candidate}`));
        }
      }
    }
  });

  test("the stage shows each count of the text", () => {
    for (const { step, headline, text, tallies } of all) {
      const majorities = tallies.flatMap((tally) => tally.majorities);
      const shown = majorities.map(({ have, voters }) => `${NUMBERS[have.length]} of ${NUMBERS[voters.length]}`);
      for (const [count] of text.matchAll(new RegExp(`${NUMBER} of ${NUMBER}`, "g"))) {
        expect(shown, text).toContain(count);
      }
      const [, votes] = new RegExp(`(?<!of )${NUMBER} votes`).exec(headline) ?? [];
      if (votes !== undefined) expect(shown.join(), text).toContain(`${votes} of`);
      if (step.script !== undefined && /majorit/.test(headline)) expect(shown, text).not.toEqual([]);
    }
  });
});

const counts = ({ tallies }: Scene): string[] => tallies.map(({ majorities }) => majorities[0]!.have.join(""));

function holders({ rows }: Scene, command: string): number[] {
  return rows.filter(({ cells }) => cells.some((cell) => cell.command === command)).map(({ id }) => id);
}

test("voters with a committed write refuse a node that lacks it, and without that rule the write is lost", () => {
  const [, committed, , refused, , elected, lost] = scenes(electionRestriction);
  expect([holders(committed!, "x = 8"), committed!.calls]).toEqual([[1, 2, 3], ["x = 8 done"]]);
  expect(refused!.rows.filter(({ detail }) => /refuses 5.*2 > 1/.test(detail)).map(({ id }) => id)).toEqual([2, 3]);
  expect([refused!.rows[4]!.role, counts(refused!)]).toEqual(["candidate", ["45"]]);
  expect([elected!.rows[4]!.role, holders(elected!, "x = 8")]).toEqual(["leader", [1, 2, 3]]);
  expect([holders(lost!, "x = 8"), counts(lost!), lost!.calls]).toEqual([[], [""], ["x = 8 done"]]);
});

test("in figure 8, a client's command has a majority, is not committed, and is overwritten", () => {
  const [, , , asked, , overwritten] = scenes(figure8);
  expect(counts(asked!)).toEqual(["123"]);
  expect(asked!.tallies[0]!.isOldTermMajority).toBe(true);
  expect(asked!.calls).toContain("x = 7 waiting");
  expect(holders(overwritten!, "x = 7")).toEqual([]);
  expect(overwritten!.calls).toEqual(["x = 7 failed", "x = 8 done"]);
});
