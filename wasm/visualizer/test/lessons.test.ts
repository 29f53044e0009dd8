import { ScriptWorld } from "raftbare/simulator";
import { describe, expect, test } from "vitest";
import { excerptOf } from "../core-source.js";
import { scenarioText } from "../src/engine/scenario.js";
import { asynchronousStorage } from "../src/lessons/asynchronous-storage.js";
import { GLOSSARY } from "../src/lessons/glossary.js";
import { LESSONS } from "../src/lessons/index.js";
import { stepsOf } from "../src/lessons/lesson.js";
import { playLesson } from "../src/lessons/play.js";
import { tallies } from "../src/model/majorities.js";
import { stageTable } from "../src/model/stage.js";
import { visibleState } from "./tools.js";

describe.each(LESSONS)("the lesson $name", (lesson) => {
  const { run, marks } = playLesson(lesson);
  const steps = stepsOf(lesson);

  test("violates no guarantee before it plants a bug, and replays in the simulator", () => {
    const lines = Array.from({ length: run.length }, (_, at) => run.history.line(at));
    const planted = lines.findIndex((line) => line.startsWith("flaw"));
    expect(planted >= 0).toBe(lesson.name === "election-restriction");
    expect(run.moment.broken.filter(({ line }) => planted < 0 || line < planted)).toEqual([]);
    expect(ScriptWorld.play(scenarioText(run)).failure).toBeUndefined();
  });

  test("is deterministic, also when its steps are visited in reverse", () => {
    const again = playLesson(lesson);
    expect(again.marks).toEqual(marks);
    const states = marks.map(({ lines, time }) => {
      again.run.seek(lines, time);
      return visibleState(again.run);
    });
    for (const [at, { lines, time }] of [...marks.entries()].reverse()) {
      run.seek(lines, time);
      expect(visibleState(run), `step ${at}`).toEqual(states[at]);
    }
  });

  test("ends each step with all lines of its time, so that the next sentence waits for the reader", () => {
    expect(marks.map(({ time }) => run.history.countUntil(time))).toEqual(marks.map(({ lines }) => lines));
  });

  test("plays each step for between 0.5 and 10 seconds", () => {
    const times = marks.map(({ time }) => time);
    for (const [at, { script, speed = 0.025 }] of lesson.steps.entries()) {
      const seconds = at === 0 ? 2 : (times[at]! - times[at - 1]!) / 1e6 / speed;
      if (script !== undefined) expect(seconds, `step ${at}`).toBeGreaterThan(0.5);
      expect(seconds, `step ${at}`).toBeLessThan(10);
    }
  });

  test("highlights only lines that exist in the core, and cites a section of the paper", () => {
    expect(lesson.section).toContain("§");
    expect(steps.some(({ code }) => code !== undefined)).toBe(true);
    for (const { code } of steps) {
      for (const line of code?.lines ?? []) {
        const found = code!.excerpt.lines.filter(({ text }) => text.includes(line));
        expect(found, `${line} in ${code!.excerpt.name}`).not.toEqual([]);
      }
    }
  });

  test("says one short sentence in each step, and explains its words", () => {
    for (const { headline, explanation } of steps) {
      for (const [, marked = ""] of `${headline} ${explanation}`.matchAll(/\[\[(.*?)\]\]/g)) {
        expect(GLOSSARY).toHaveProperty([marked.split("|").at(-1)!]);
      }
      const plain = headline.replaceAll(/\[\[([^|\]]*)[^\]]*\]\]/g, "$1");
      expect(plain).toMatch(/^[^.?!]{20,84}[.?]$/);
    }
  });
});

test.each([
  ["agreement", ["- - -", "- - -", "- - -", "7 - -", "7 7 7", "- 7 7", "- 8 8", "- 8 -"]],
  ["replication", ["- - - - -", "- - - - -", "- - - - -", "- - - - 7", "7 7 7 7 7", "- - 8 8 8", "- - - 8 8"]],
  ["snapshots", ["- - -", "9 9 -", "9 9 -", "9 9 -", "9 9 -", "9 9 9"]],
])("after each step of %s, the nodes have the values that it names", (name, values) => {
  const { run, marks } = playLesson(LESSONS.find((lesson) => lesson.name === name)!);
  const shown = marks.map(({ lines, time }) => {
    run.seek(lines, time);
    const { rows } = stageTable(run.servers, run.moment, false);
    return rows.map(({ value }) => value?.replace("x = ", "") ?? "-").join(" ");
  });
  expect(shown).toEqual(values);
});

test.each([
  ["agreement", 2, [1], [1]],
  ["agreement", 3, [1, 2], [1]],
  ["agreement", 4, [1, 2], [1, 2]],
  ["agreement", 5, [1, 2, 3], [1, 2, 3]],
  ["replication", 2, [5], [5]],
  ["replication", 3, [3, 4, 5], [5]],
  ["replication", 4, [3, 4, 5], [3, 4, 5]],
])("in %s, step %i ends with x = 7 in the logs %j, and the leader knows of %j", (name, step, logs, known) => {
  const { run, marks } = playLesson(LESSONS.find((lesson) => lesson.name === name)!);
  run.seek(marks[step - 1]!.lines, marks[step - 1]!.time);
  const { rows } = stageTable(run.servers, run.moment, false);
  expect(rows.filter(({ cells }) => cells.at(-1)!.command === "x = 7").map(({ id }) => id)).toEqual(logs);
  expect(tallies(run.servers, run.moment.receivedVotes)).toMatchObject([
    { text: `As far as leader ${run.cluster.leader} knows, entry 3 is stored by`, majorities: [{ have: known }] },
  ]);
});

test("in the lesson on disks, any majority of disks commits an entry, even without the leader's", () => {
  const { run, marks } = playLesson(asynchronousStorage);
  /** The ends of a node's log in memory and on disk, and its commit index. */
  const at = (step: number, id: number): string => {
    run.seek(marks[step]!.lines, marks[step]!.time);
    const { node, disk } = run.moment.world.server(BigInt(id))!;
    const ends = [node?.log, disk.log].map((log) => log?.lastPosition.index);
    return [...ends, node?.commitIndex].join(" ");
  };
  expect([at(4, 1), at(4, 2), at(4, 3)]).toEqual(["5 4 4", "5 4 4", "5 4 4"]);
  expect([at(5, 1), at(5, 2), at(5, 3)]).toEqual(["5 4 4", "5 5 4", "5 4 4"]);
  expect(at(6, 2)).toBe("5 5 5");
  expect(at(7, 2)).toBe("6 5 6"); // committed without the disk of the leader
  expect([at(8, 1), at(8, 2), at(8, 3)]).toEqual(["7 6 6", " 5 ", "6 6 6"]);
  expect(at(9, 2)).toBe("7 7 7");
});

test("the glossary, and the headlines that a lecture shows, state the rules of §5.4", () => {
  const lecture = (name: string) =>
    LESSONS.find((lesson) => lesson.name === name)!.steps.map(({ headline }) => headline);
  expect(GLOSSARY.commit).toContain("own term");
  expect(lecture("figure-8")).toContainEqual(expect.stringMatching(/commits.*only.*own term/));
  expect(lecture("election-restriction")).toContainEqual(expect.stringMatching(/newer.*last term.*length/));
});

test("the first step that shows a no-op entry names it", () => {
  const stepsWithNoOp = LESSONS.filter(({ isSimplified }) => !isSimplified).flatMap((lesson) => {
    const { run, marks } = playLesson(lesson);
    return lesson.steps.filter((_, at) => {
      run.seek(marks[at]!.lines, marks[at]!.time);
      const { rows } = stageTable(run.servers, run.moment, false);
      return rows.some(({ cells }) => cells.some(({ kind }) => kind === "term"));
    });
  });
  expect(stepsWithNoOp[0]!.explanation).toContain("[[no-op]]");
});

test("the names of lessons are unique, and safe in a URL", () => {
  expect(new Set(LESSONS.map(({ name }) => name)).size).toBe(LESSONS.length);
  for (const { name } of LESSONS) expect(name).toMatch(/^[a-z0-9-]+$/);
});

describe("a function of the core", () => {
  const source = [
    "impl Node {",
    "    /// §5.2: says so.",
    "    ///",
    "    /// ```",
    "    /// an example",
    "    /// ```",
    "    #[must_use]",
    "    pub(super) fn says(&self) -> bool {",
    "        if true {",
    "            return true;",
    "        }",
    "        false",
    "    }",
    "",
    "    fn says_more<T>(&self) {",
    "    }",
    "}",
  ].join("\n");

  test("is found by its name, with its comment and without examples", () => {
    const { lines, file } = excerptOf(source, "says", "core/src/node.rs");
    expect(file).toBe("core/src/node.rs");
    expect(lines[0]).toEqual({ number: 2, text: "/// §5.2: says so." });
    expect(lines.map(({ text }) => text)).not.toContain("/// an example");
    expect(lines.at(-1)).toEqual({ number: 13, text: "}" });
    expect(lines).toHaveLength(8);
    expect(excerptOf(source, "says_more", "").lines).toHaveLength(2);
  });

  test("that is missing or ambiguous fails the build", () => {
    expect(() => excerptOf(source, "say", "node.rs")).toThrow("node.rs has 0 functions say");
    expect(() => excerptOf(source + source, "says", "node.rs")).toThrow("node.rs has 2 functions says");
  });
});
