import { batch, effect } from "@preact/signals";
import { fromHash, toHash } from "../engine/link.js";
import { scenarioFile, scenarioText } from "../engine/scenario.js";
import { MAX_BYTES, isOpenable } from "../engine/text.js";
import { acceptHash, cancelPendingHash, pushHash, replaceHash } from "./address.js";
import { download } from "./download.js";
import { lesson, lessonHash, openLessonOf, stepIndex } from "./lesson-state.js";
import { isWatchAddress, watchAddress } from "./live.js";
import { startPlayground } from "./start-playground.js";
import {
  startCluster,
  startScenario,
  branch,
  isPlaying,
  linkError,
  message,
  recording,
  refuseLink,
  view,
} from "./store.js";

/** A longer history is put into a link only on request. */
const MAX_LINES = 20_000;
/** Compressing a run takes time, so the URL waits until the user has stopped stepping. */
const DEBOUNCE_MS = 400;

const ONLY_FOR_SIMULATOR =
  `The simulator can replay it, but this page opens at most ${MAX_BYTES / 1e6} MB: ` +
  "go back in time to share a shorter run.";

/** The shown run up to the shown moment, as text. */
export function currentScenario(): string {
  return scenarioText(branch.value.run);
}

export function saveScenario(): void {
  const text = scenarioFile(branch.value.run);
  download("scenario.txt", text, "text/plain");
  if (!isOpenable(text)) message.value = `The file is saved. ${ONLY_FOR_SIMULATOR}`;
}

export async function copyLink(): Promise<void> {
  const scenario = currentScenario();
  if (!isOpenable(scenario)) {
    message.value = `This run is too large for a link. Press “Save” to keep it as a file. ${ONLY_FOR_SIMULATOR}`;
    return;
  }
  const hash = await toHash(scenario);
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
    // A damaged link stays in the address bar, where the user can correct it.
    if (linkError.value !== undefined) return;
    if (isPlaying.value || recording.value !== undefined || lines > MAX_LINES || isWatchAddress()) return;
    timer = window.setTimeout(async () => {
      const scenario = currentScenario();
      if (!isOpenable(scenario)) return;
      const hash = await toHash(scenario);
      if (!isPlaying.value && lessonHash() === undefined) replaceHash(hash);
    }, DEBOUNCE_MS);
  });
}

/** Shows what the URL's fragment names. Without a fragment, that is the first view. */
export async function openHash(): Promise<void> {
  acceptHash();
  // Some applications escape the `=` and `&` of a link.
  if (/^#[a-z]+%3D/i.test(location.hash))
    replaceHash(location.hash.slice(1).replace(/%(3D|26|25)/gi, decodeURIComponent));
  // The browser already has a history entry for this URL. The batch keeps `startSharing` from pushing a second entry.
  const isLesson = batch(() => {
    const isOpened = openLessonOf(location.hash);
    beginVisit();
    return isOpened;
  });
  if (isLesson) return replaceHash(lessonHash()!);
  if (watchAddress()) return;
  if (location.hash === "") return startPlayground();
  const [, size] = /^#cluster=(.*)/.exec(location.hash) ?? [];
  if (size !== undefined && !/^[1-9]$/.test(size)) return refuseLink("A cluster has 1 to 9 nodes, as in #cluster=3.");
  try {
    const text = await fromHash(location.hash);
    if (text !== undefined) startScenario(text);
    else if (size !== undefined) startCluster(Number(size));
    else return;
    isPlaying.value = false;
  } catch (error) {
    refuseLink(`The scenario cannot be played: ${error instanceof Error ? error.message : error}`);
  }
}
