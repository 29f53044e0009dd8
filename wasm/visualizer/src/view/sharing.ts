import { batch, effect } from "@preact/signals";
import { ScriptWorld } from "raftbare/simulator";
import { fromHash, toHash } from "../engine/link.js";
import { scenarioText } from "../engine/scenario.js";
import { acceptHash, cancelPendingHash, pushHash, replaceHash } from "./address.js";
import { lesson, lessonHash, openLessonOf, place } from "./lesson-state.js";
import { isWatchAddress, watchAddress } from "./live.js";
import { welcome } from "./welcome.js";
import { beginCalm, beginScenario, branch, isPlaying, message, recording, view } from "./store.js";

/** A longer history is put into a link only on request. */
const MAX_LINES = 20_000;
const PAUSE_MS = 400;

/** The shown run up to the shown moment, as text. */
export function presentText(): string {
  return scenarioText(branch.value.run);
}

/** Like {@link presentText}, with the output under each line: a file for `tests/scenarios`. */
export function scenarioWithEvents(): string {
  const { text, failure } = ScriptWorld.play(presentText());
  return failure === undefined ? text : `${text}# broken: ${failure.violation.property}\n`;
}

export async function copyLink(): Promise<void> {
  const hash = await toHash(presentText());
  replaceHash(hash);
  await copy(`${location.href.split("#")[0]}#${hash}`, "The link to this scenario is in the clipboard.");
}

export async function copy(text: string, done: string): Promise<void> {
  try {
    await navigator.clipboard.writeText(text);
    message.value = done;
  } catch {
    message.value = "This page cannot use the clipboard. Copy the link from the address bar.";
  }
}

/** The open lesson, and the furthest of its steps that has an entry in the browser's history. */
let visit: { readonly name: string | undefined; readonly furthest: number } = { name: undefined, furthest: 0 };

function beginVisit(): void {
  visit = { name: lesson.peek()?.name, furthest: place.peek() };
}

/** Another lesson, the playground, and a step that is reached for the first time each get one entry in the history. */
function isNewPlace(): boolean {
  const name = lesson.peek()?.name;
  return name !== visit.name || (name !== undefined && place.peek() > visit.furthest);
}

/** Keeps the URL in step with the lesson, or with the run while the page is paused. */
export function startSharing(): void {
  effect(() => {
    const step = lessonHash();
    if (isNewPlace()) {
      beginVisit();
      pushHash(step ?? "");
    } else if (step !== undefined) {
      replaceHash(step);
    }
  });
  let timer = 0;
  effect(() => {
    const { lines } = view.value;
    clearTimeout(timer);
    if (lesson.value !== undefined) return;
    cancelPendingHash();
    if (isPlaying.value || recording.value !== undefined || lines > MAX_LINES || isWatchAddress()) return;
    timer = window.setTimeout(async () => {
      const hash = await toHash(presentText());
      if (!isPlaying.value && lessonHash() === undefined) replaceHash(hash);
    }, PAUSE_MS);
  });
}

/** Shows what the URL's fragment names. Without a fragment, that is the first view. */
export async function openHash(): Promise<void> {
  acceptHash();
  // The browser has made the entry for this address, so the visit begins before the URL is kept in step.
  const isLesson = batch(() => {
    const isOpened = openLessonOf(location.hash);
    beginVisit();
    return isOpened;
  });
  if (isLesson) return replaceHash(lessonHash()!);
  if (watchAddress()) return;
  if (location.hash === "") return welcome();
  const [, size] = /^#cluster=([1-9])$/.exec(location.hash) ?? [];
  try {
    const text = await fromHash(location.hash);
    if (text !== undefined) beginScenario(text);
    else if (size !== undefined) beginCalm(Number(size));
    else return;
    isPlaying.value = false;
  } catch (error) {
    message.value = `The scenario in the address cannot be played: ${error instanceof Error ? error.message : error}`;
  }
}
