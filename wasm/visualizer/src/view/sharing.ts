import { effect } from "@preact/signals";
import { ScriptWorld } from "raftbare/simulator";
import { fromHash, toHash } from "../engine/link.js";
import { scenarioText } from "../engine/scenario.js";
import { cancelPendingHash, replaceHash } from "./address.js";
import { lessonHash, openLessonOf } from "./lesson-state.js";
import { isWatchAddress, watchAddress } from "./live.js";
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

/** Keeps the URL in step with what is shown, while the page is paused. */
export function startSharing(): void {
  let timer = 0;
  effect(() => {
    const { lines } = view.value;
    const lesson = lessonHash();
    clearTimeout(timer);
    cancelPendingHash();
    if (lesson !== undefined) return replaceHash(lesson);
    if (isPlaying.value || recording.value !== undefined || lines > MAX_LINES || isWatchAddress()) return;
    timer = window.setTimeout(async () => {
      const hash = await toHash(presentText());
      if (!isPlaying.value && lessonHash() === undefined) replaceHash(hash);
    }, PAUSE_MS);
  });
}

/** Shows what the URL's fragment names, if anything. */
export async function openHash(): Promise<void> {
  if (openLessonOf(location.hash) || watchAddress()) return;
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
