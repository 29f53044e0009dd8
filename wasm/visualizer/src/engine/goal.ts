import type { Moment } from "./moment.js";

/** A moment of a run. */
export interface Mark {
  readonly lines: number;
  readonly time: number;
}

/** The moment at which a run has got its goal. */
export interface Start extends Mark {
  /** The requests and reads that came before have the numbers up to this one. */
  readonly requests: number;
}

/** What the user must bring about in a run. */
export interface Goal {
  /** Returns whether the goal holds at this moment. It may hold only for an instant. */
  readonly isReached: (moment: Moment, start: Start) => boolean;
  /** Returns whether nothing can reach the goal any more. */
  readonly isLost?: (moment: Moment) => boolean;
}

/** A goal, and the moment from which it counts. */
export interface Task {
  readonly goal: Goal;
  readonly start: Start;
}

/** Whether the goal holds at this moment. A violated guarantee solves nothing. */
export function holds({ goal, start }: Task, moment: Moment): boolean {
  return !hasEnded(moment) && goal.isReached(moment, start);
}

/** Judges a run after each line, so that the verdict does not depend on the moments that the page has shown. */
export function judge(task: Task, moment: Moment): void {
  if (moment.verdict !== "open" || moment.lines < task.start.lines) return;
  if (holds(task, moment)) moment.verdict = "reached";
  else if (hasEnded(moment) || task.goal.isLost?.(moment)) moment.verdict = "lost";
}

function hasEnded({ broken }: Moment): boolean {
  return broken.some(({ isFatal }) => isFatal);
}
