import { Run } from "../engine/run.js";
import { type Lesson, stepsOf } from "./lesson.js";

/** The end of a step in the run of its lesson. */
export interface Mark {
  readonly lines: number;
  readonly time: number;
}

/** A lesson that was played to its end; each step is between two marks. */
export interface PlayedLesson {
  readonly run: Run;
  readonly marks: readonly Mark[];
}

/** Plays a lesson. The same lesson leads to the same run, in every browser and in Rust. */
export function playLesson(lesson: Lesson): PlayedLesson {
  const run = new Run();
  const marks: Mark[] = [];
  for (const { script = [] } of stepsOf(lesson)) {
    // The last event of a step and the first one of the next step have different times.
    if (marks.length > 0) run.runTo(run.moment.now + 1);
    for (const cue of script) cue(run);
    // The page plays a step up to a time, so all lines of that time belong to the step.
    run.runTo(run.moment.now);
    marks.push({ lines: run.moment.lines, time: run.moment.now });
  }
  return { run, marks };
}
