import { effect } from "@preact/signals";
import { HeadlinePace } from "../model/pace.js";
import { stepEnd } from "./lesson-state.js";
import { prefersReducedMotion } from "./motion.js";
import { isPressingMovingTarget } from "./press.js";
import { shownSituation } from "./situation.js";
import { fixedSpeed } from "./speed.js";
import { afterChange, branch, isPlaying, timeline, view } from "./store.js";
import type { ViewState } from "./view-state.js";

/** The most real time that one frame covers, so that a page that was in the background does not jump. */
const MAX_MS = 100;

/** With reduced motion, the page shows two pictures per second. */
const REDUCED_MOTION_FRAME_MS = 500;

/** The real time that the simulation gets in a frame. On a slow machine, time passes more slowly, but evenly. */
const BUDGET_MS = 3;

/** Frames that are slower than this, because of open drawers or reduced motion, give the simulation half of their time. */
const SLOW_MS = 50;

/** The simulated time between two checks of the budget. */
const SLICE_US = 4_000;

let pace: HeadlinePace | undefined;

/** What the clock has shown last. Any other state means that the user has acted or moved in time since. */
let lastShown: ViewState | undefined;

/** The simulated time to show after this real time. */
function timeAfter(ms: number): number {
  if (fixedSpeed.value !== undefined) {
    pace = undefined;
    return view.value.now + ms * 1_000 * fixedSpeed.value;
  }
  if (view.value !== lastShown || !pace?.appliesTo(shownSituation.value)) pace = new HeadlinePace(branch.value.run);
  return pace.advance(ms * 1_000);
}

/** Lets this real time pass in the run. */
function advance(ms: number): void {
  const run = timeline.value;
  const target = timeAfter(ms);
  const deadline = performance.now() + (ms > SLOW_MS ? ms / 2 : BUDGET_MS);
  let { now } = run.moment;
  const end = Math.max(stepEnd.value ?? Infinity, now);
  const wanted = Math.min(end, target);
  do {
    now = Math.min(wanted, now + SLICE_US);
    run.runTo(now);
  } while (now < wanted && performance.now() < deadline);
  if (now >= end) isPlaying.value = false;
  afterChange();
  lastShown = view.value;
}

/** Lets time pass while the page plays. */
export function startClock(): void {
  let frame = 0;
  let before: number | undefined;
  let pending = 0;
  const tick = (now: number): void => {
    frame = requestAnimationFrame(tick);
    const elapsed = Math.min(MAX_MS, now - (before ?? now));
    before = now;
    if (isPressingMovingTarget()) return;
    pending += elapsed;
    if (prefersReducedMotion() && pending < REDUCED_MOTION_FRAME_MS) return;
    advance(pending);
    pending = 0;
  };
  effect(() => {
    cancelAnimationFrame(frame);
    before = undefined;
    if (isPlaying.value) frame = requestAnimationFrame(tick);
  });
}
