import type { Goal } from "../engine/goal.js";
import type { Count } from "../model/counts.js";
import type { Cue } from "./cues.js";

/** A function of the core, as it was compiled. */
export interface Excerpt {
  /** Its path in the repository. */
  readonly file: string;
  readonly name: string;
  readonly lines: readonly { readonly number: number; readonly text: string }[];
}

/** The function of the core that a step illustrates. Lines that contain one of the texts in `lines` are highlighted. */
export interface Code {
  readonly excerpt: Excerpt;
  readonly lines: readonly string[];
}

/** The drawers that a lesson can point to. */
export type Drawer = "Node" | "Logs" | "Messages" | "Network" | "Setup";

/** Texts are plain English; `[[term]]` and `[[shown|term]]` are explained in the glossary. */
export interface Step {
  /** The one sentence of the step. A lecture shows only this, in two large lines. */
  readonly headline: string;
  /** The smaller text under the headline. A lecture omits it, because the teacher explains the step. */
  readonly explanation: string;
  /** Events during this step. */
  readonly script?: readonly Cue[];
  /** What the stage counts: exactly what the texts discuss. An exercise without counts follows what the user does. */
  readonly counts?: readonly Count[];
  readonly code?: Code;
  /** The nodes to look at; the first one gets selected. */
  readonly nodes?: readonly number[];
  /** A drawer with more to see, or with the buttons for an exercise. */
  readonly drawer?: Drawer;
  /** The speed, in simulated seconds per real second. */
  readonly speed?: number;
}

/** The task at the end of a lesson. Its `explanation` is a hint, which is shown on request. */
export interface Exercise extends Step {
  /** The step at whose end it begins, if not the last one. */
  readonly from?: number;
  readonly goal: Goal;
  /** The text under "Done!". It must be true whenever the goal holds, however the user has reached it. */
  readonly done: string;
}

/** A few minutes of steps that explain one rule of Raft, and an exercise. */
export interface Lesson {
  /** The name in the page's URL: `#lesson=election`. */
  readonly name: string;
  readonly title: string;
  /** The section of the Raft paper. */
  readonly section: string;
  /** Whether the stage omits what later lessons explain: terms, indexes, and entries other than commands. */
  readonly isSimplified?: boolean;
  /** Whether the stage shows the leader's match index and next index for each follower. */
  readonly showsProgress?: boolean;
  readonly steps: readonly Step[];
  readonly exercise: Exercise;
}

/** The steps, and the exercise as the last of them. */
export function stepsOf(lesson: Lesson): readonly Step[] {
  return [...lesson.steps, lesson.exercise];
}
