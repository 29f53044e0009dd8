import type { Mark } from "../engine/goal.js";
import { Run } from "../engine/run.js";
import type { Lesson, Step } from "./lesson.js";

/** A lesson that was played to its end; each step is between two marks. */
export interface PlayedLesson {
  readonly run: Run;
  /** The end of each step. */
  readonly marks: readonly Mark[];
}

/** Plays the steps of a lesson. The same lesson leads to the same run, in every browser and in Rust. */
export function playLesson({ steps }: Lesson): PlayedLesson {
  const played = playSteps(steps);
  played.run.close();
  return played;
}

/** The run of a lesson's exercise, at its start. */
export function startExercise({ steps, exercise }: Lesson): Run {
  const { run } = playSteps([...steps.slice(0, (exercise.from ?? steps.length) + 1), exercise]);
  const withGoal = run.withGoal(exercise.goal);
  run.free();
  return withGoal;
}

function playSteps(steps: readonly Step[]): PlayedLesson {
  const run = new Run();
  const marks: Mark[] = [];
  for (const { script = [] } of steps) {
    // The last event of a step and the first one of the next step have different times.
    if (marks.length > 0) run.runTo(run.moment.now + 1);
    for (const cue of script) cue(run);
    // The page plays a step up to a time, so all lines of that time belong to the step.
    run.runTo(run.moment.now);
    marks.push({ lines: run.moment.lines, time: run.moment.now });
  }
  return { run, marks };
}
