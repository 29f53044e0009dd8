import { effect } from "@preact/signals";
import { prefersReducedMotion } from "./motion.js";
import { afterChange, isPlaying, speed, stopAt, timeline } from "./store.js";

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

function stopPlaying(): void {
  stopAt.value = undefined;
  isPlaying.value = false;
}

/** Lets this real time pass in the run. */
function advance(ms: number): void {
  const run = timeline.value;
  const deadline = performance.now() + (ms > SLOW_MS ? ms / 2 : BUDGET_MS);
  let { now } = run.moment;
  const end = stopAt.value !== undefined && stopAt.value >= now ? stopAt.value : Infinity;
  const wanted = Math.min(end, now + ms * 1_000 * speed.value);
  do {
    now = Math.min(wanted, now + SLICE_US);
    run.runTo(now);
  } while (now < wanted && performance.now() < deadline);
  if (now >= end) stopPlaying();
  afterChange();
}

/** Lets time pass while the page plays. */
export function startClock(): void {
  let frame = 0;
  let before: number | undefined;
  let pending = 0;
  const tick = (now: number): void => {
    frame = requestAnimationFrame(tick);
    pending += Math.min(MAX_MS, now - (before ?? now));
    before = now;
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
