import { batch, computed, effect, signal } from "@preact/signals";
import CheckWorker from "../engine/check-worker.js?worker&inline";
import { CheckerInput, type Findings, type Report } from "../engine/findings.js";
import type { Playback } from "../engine/playback.js";
import { changed, message, recording, showLine, view } from "./store.js";

/** The checker reads all events each time, so a running cluster is checked only this often. */
const LIVE_PAUSE_MS = 3_000;

/** Why the shown recording is not checked, or no longer. */
export const checkError = signal<string | undefined>(undefined);

/** What the checker has found in the shown recording; `undefined` before its first report. */
export const findings = computed(() => {
  void view.value; // The recording is not a signal, so this subscribes to its changes.
  return recording.value?.playback.findings;
});

/** Checks each recording while it is shown, off the main thread. */
export function startChecks(): void {
  effect(() => {
    const shown = recording.value;
    checkError.value =
      shown?.live === "boards" ? "the consoles of boards show neither messages nor whole logs" : undefined;
    if (shown === undefined || shown.live === "boards") return undefined;
    return keepChecking(shown.playback, shown.live !== undefined);
  });
}

/** Returns a function that ends the checks. */
function keepChecking(playback: Playback, isGrowing: boolean): () => void {
  const worker = new CheckWorker();
  const input = new CheckerInput(playback.events);
  let timer: ReturnType<typeof setTimeout> | undefined;
  const request = (): void => worker.postMessage(input.takeNew());
  worker.addEventListener("message", ({ data }: MessageEvent<Report>) => {
    show(playback, input.findings(data));
    if (isGrowing) timer = setTimeout(request, LIVE_PAUSE_MS);
    else worker.terminate();
  });
  worker.addEventListener("error", () => {
    // The ticks of a running cluster would be outdated.
    if (playback.broken.length === 0) playback.findings = undefined;
    checkError.value = "the checker has failed in this browser; run `raftbare-kv check` on the recording";
    changed();
  });
  request();
  return () => {
    clearTimeout(timer);
    worker.terminate();
  };
}

/** The first broken rule pauses the page at its moment. A running cluster would soon have moved on. */
function show(playback: Playback, found: Findings): void {
  const first = playback.broken.length === 0 ? found.broken[0] : undefined;
  playback.findings = found;
  batch(() => {
    if (first !== undefined) {
      showLine(first.line);
      message.value = "The page has paused at the first event that breaks a rule.";
    }
    changed();
  });
}
