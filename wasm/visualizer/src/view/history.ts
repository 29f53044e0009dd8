// The entries of the browser's history. Its Back button returns to an earlier step, or to a run that was discarded.

import { batch, effect } from "@preact/signals";
import { scenarioText } from "../engine/scenario.js";
import { entryState, pushHash, replaceHash } from "./address.js";
import { isExercise, lesson, lessonHash, stepIndex } from "./lesson-state.js";
import { isWatchAddress } from "./live.js";
import { branch, recording } from "./store.js";

/** Firefox refuses a larger entry. */
const MAX_KEPT_CHARACTERS = 8_000_000;

/** The fragment of an entry that holds its run itself. */
export const KEPT = "kept";

/** The shown entry. */
interface Visit {
  readonly lesson: string | undefined;
  readonly step: number;
  /** A step after this one gets a new entry. */
  readonly furthest: number;
  readonly earlierSteps: readonly number[];
}

/** `undefined` if the next address needs a new entry. */
let visit: Visit | undefined;

/** Call this when the page has opened what the address names. */
export function beginVisit(): void {
  const step = stepIndex.peek();
  visit = { lesson: lesson.peek()?.name, step, furthest: step, earlierSteps: entryState().earlierSteps ?? [] };
}

/** Puts a run into the shown entry. Unlike a link, that needs no time to compress, but works only in this tab. */
export function keepInEntry(scenario: string, hash = KEPT): void {
  replaceHash(hash, scenario.length <= MAX_KEPT_CHARACTERS ? scenario : undefined);
}

/** Calls a function that may replace the user's run. If it does, Back returns to the shown moment. */
export function undoably(discard: () => void): void {
  const { run } = branch.value;
  const hash = lessonHash();
  const isAttempt = isExercise.value && run.moment.lines > run.first.lines;
  const isNamedByAddress = (hash !== undefined && !isAttempt) || isWatchAddress();
  const scenario = isNamedByAddress ? undefined : scenarioText(run);
  batch(() => {
    discard();
    if (scenario === undefined || (branch.value.run === run && recording.value === undefined)) return;
    keepInEntry(scenario, hash);
    visit = undefined;
  });
  updateEntry();
}

/** Another lesson, the playground, and a step that is reached for the first time each get one entry. */
function updateEntry(): void {
  const hash = lessonHash();
  const name = lesson.value?.name;
  const step = stepIndex.peek();
  if (visit === undefined || name !== visit.lesson) {
    visit = { lesson: name, step, furthest: step, earlierSteps: [] };
    pushHash(hash ?? "");
  } else if (hash !== undefined && step > visit.furthest) {
    visit = { lesson: name, step, furthest: step, earlierSteps: [...visit.earlierSteps, visit.step] };
    pushHash(hash, visit.earlierSteps);
  } else if (hash !== undefined) {
    visit = { ...visit, step };
    replaceHash(hash);
  }
}

/**
 * Call this when the address has changed, before the page opens it. If the user has gone back within a lesson, and not
 * to an earlier step, this goes further back: the lesson's own "Back" has left such entries behind.
 */
export function skipLaterSteps(): void {
  const address = new URLSearchParams(location.hash.slice(1));
  if (visit === undefined || history.state === null || address.get("lesson") !== visit.lesson) return;
  const { earlierSteps = [] } = entryState();
  const { step: shown } = visit;
  const isBack = earlierSteps.length < visit.earlierSteps.length;
  if (!isBack || visit.earlierSteps[earlierSteps.length]! < shown) return;
  history.go(earlierSteps.findLastIndex((step) => step < shown) - earlierSteps.length);
}

export function startHistory(): void {
  effect(updateEntry);
}
