import { describe, expect, test } from "vitest";
import type { Run } from "../src/engine/run.js";
import { backEvent } from "../src/engine/steps.js";
import {
  type Cue,
  changeVoters,
  crash,
  freezeDisk,
  lose,
  release,
  restart,
  send,
  split,
  takeSnapshot,
  timeOut,
  wait,
} from "../src/lessons/cues.js";
import { LESSONS } from "../src/lessons/index.js";
import { startExercise } from "../src/lessons/play.js";

const ids = (run: Run) => [...run.moment.outline.keys()];
const followers = (run: Run) => ids(run).filter((id) => id !== run.cluster.leader);
const act =
  (line: string): Cue =>
  (run) =>
    run.act([line]);
const isolateLeader: Cue = (run) => split([run.cluster.leader!], followers(run))(run);
const refusedCommand =
  (id: number): Cue =>
  (run) =>
    run.propose(id, run.nextCommands());

/** For each exercise, a solution, and an answer that comes close to it. */
const ANSWERS: Record<string, { right: Cue[]; wrong: Cue[]; isWrongFinal?: true }> = {
  agreement: {
    right: [restart(1), refusedCommand(1)],
    wrong: [crash(2), restart(1, 3), wait(1_000), restart(2)],
    isWrongFinal: true,
  },
  election: { right: [timeOut(3)], wrong: [timeOut(2)] },
  replication: { right: [refusedCommand(4), restart(1)], wrong: [crash(4)] },
  "split-vote": {
    right: [(run) => timeOut(...followers(run).slice(0, 2))(run)],
    wrong: [(run) => timeOut(followers(run)[0]!)(run)],
  },
  partition: {
    right: [isolateLeader],
    wrong: [(run) => split([followers(run)[0]!], [run.cluster.leader!, ...followers(run).slice(1)])(run)],
  },
  reads: { right: [act("read 2")], wrong: [act("read 1")] },
  // Another leader repairs the log just as well.
  "log-repair": { right: [crash(1), restart(7), timeOut(2)], wrong: [crash(1), restart(7)] },
  "election-restriction": {
    right: [timeOut(5)],
    wrong: [(run) => crash(...ids(run).filter((id) => id !== 5 && run.moment.outline.get(id)))(run), timeOut(5)],
  },
  // Once the entry has arrived, the crash of node 1 does no harm.
  "figure-8": {
    right: [release(1, 2, 3), wait(20), crash(1), timeOut(2)],
    wrong: [crash(1), lose(1, 2, 3), restart(5), timeOut(5), wait(100), timeOut(5)],
    isWrongFinal: true,
  },
  "joint-consensus": { right: [changeVoters(1, [1, 4, 5], [1, 4])], wrong: [changeVoters(1, [1, 4, 5], [1, 5])] },
  // Node 2 gets the leader's snapshot, and takes none.
  snapshots: { right: [takeSnapshot(2)], wrong: [crash(2), send(1, 3), wait(200), takeSnapshot(1), restart(2)] },
  "stable-leadership": { right: [isolateLeader], wrong: [(run) => crash(...followers(run))(run)] },
  "asynchronous-storage": {
    right: [refusedCommand(3), freezeDisk(3, false)],
    wrong: [freezeDisk(1), freezeDisk(1, false)],
  },
  witness: { right: [crash(1), send(2, 1)], wrong: [crash(2), wait(2_000), send(1, 1)] },
};

describe.each(LESSONS)("the exercise of $name", (lesson) => {
  const { right, wrong, isWrongFinal } = ANSWERS[lesson.name]!;

  /** The run of the exercise, two seconds after an answer. */
  function after(answer: readonly Cue[]): Run {
    const run = startExercise(lesson);
    for (const cue of [...answer, wait(2_000)]) cue(run);
    return run;
  }

  // In figure 8, the leader sends its entry again, which also lets it arrive.
  test.skipIf(lesson.name === "figure-8")("stays open without an answer", () => {
    expect(after([]).moment.verdict).toBe("open");
  });

  test("is not solved by a wrong answer", () => {
    expect(after(wrong).moment.verdict).toBe(isWrongFinal ? "lost" : "open");
  });

  test("is solved by a right answer, from the moment at which the goal first holds", () => {
    const run = after(right);
    run.seekTime(0);
    while (!run.isAtGoal) {
      expect([run.moment.verdict, run.isAtEnd]).toEqual(["open", false]);
      run.step();
    }
    expect(run.moment.verdict).toBe("reached");
  });

  test("cannot be rewound into the lesson", () => {
    const run = startExercise(lesson);
    const { lines, now } = run.moment;
    for (const rewind of [() => backEvent(run), () => run.seekTime(0), () => run.seek(0)]) {
      rewind();
      expect([run.moment.lines, run.moment.now]).toEqual([lines, now]);
    }
  });
});
