import { batch, effect } from "@preact/signals";
import { ScriptWorld } from "raftbare/simulator";
import { fromHash, toHash } from "../engine/link.js";
import { scenarioText } from "../engine/scenario.js";
import { acceptHash, cancelPendingHash, pushHash, replaceHash } from "./address.js";
import { lesson, lessonHash, openLessonOf, stepIndex } from "./lesson-state.js";
import { isWatchAddress, watchAddress } from "./live.js";
import { startPlayground } from "./start-playground.js";
import { startCluster, startScenario, branch, isPlaying, message, recording, view } from "./store.js";

/** A longer history is put into a link only on request. */
const MAX_LINES = 20_000;
/** Compressing a run takes time, so the URL waits until the user has stopped stepping. */
const DEBOUNCE_MS = 400;

/** The shown run up to the shown moment, as text. */
export function currentScenario(): string {
  return scenarioText(branch.value.run);
}

/** Like {@link currentScenario}, with the output under each line: a file for `tests/scenarios`. */
export function scenarioWithEvents(): string {
  const { text, failure } = ScriptWorld.play(currentScenario());
  return failure === undefined ? text : `${text}# broken: ${failure.violation.property}\n`;
}

export async function copyLink(): Promise<void> {
  const hash = await toHash(currentScenario());
  replaceHash(hash);
  await copy(
    `${location.href.split("#")[0]}#${hash}`,
    "The link to this scenario is in the clipboard.",
    "Copy the link from the address bar.",
  );
}

export async function copy(text: string, done: string, remedy: string): Promise<void> {
  try {
    await navigator.clipboard.writeText(text);
    message.value = done;
  } catch {
    message.value = `This page cannot use the clipboard. ${remedy}`;
  }
}

/** The open lesson, and the furthest of its steps that has an entry in the browser's history. */
let visit: { readonly name: string | undefined; readonly furthest: number } = { name: undefined, furthest: 0 };

function beginVisit(): void {
  visit = { name: lesson.peek()?.name, furthest: stepIndex.peek() };
}

/** Another lesson, the playground, and a step that is reached for the first time each get one entry in the history. */
function needsHistoryEntry(): boolean {
  const name = lesson.peek()?.name;
  return name !== visit.name || (name !== undefined && stepIndex.peek() > visit.furthest);
}

/** Keeps the URL in step with the lesson, or with the run while the page is paused. */
export function startSharing(): void {
  effect(() => {
    const step = lessonHash();
    if (needsHistoryEntry()) {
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
      const hash = await toHash(currentScenario());
      if (!isPlaying.value && lessonHash() === undefined) replaceHash(hash);
    }, DEBOUNCE_MS);
  });
}

/** Shows what the URL's fragment names. Without a fragment, that is the first view. */
export async function openHash(): Promise<void> {
  acceptHash();
  // The browser already has a history entry for this URL. The batch keeps `startSharing` from pushing a second entry.
  const isLesson = batch(() => {
    const isOpened = openLessonOf(location.hash);
    beginVisit();
    return isOpened;
  });
  if (isLesson) return replaceHash(lessonHash()!);
  if (watchAddress()) return;
  if (location.hash === "") return startPlayground();
  const [, size] = /^#cluster=([1-9])$/.exec(location.hash) ?? [];
  try {
    const text = await fromHash(location.hash);
    if (text !== undefined) startScenario(text);
    else if (size !== undefined) startCluster(Number(size));
    else return;
    isPlaying.value = false;
  } catch (error) {
    message.value = `The scenario in the address cannot be played: ${error instanceof Error ? error.message : error}`;
  }
}
