// A press lasts about 100 ms, in which a message moves on or arrives, and the rows of a list shift. So the clock waits
// during a press on such a target. The action stays with the `click`, which a finger that scrolls does not cause.

const MOVING_TARGETS = ".flight, .drawers button:enabled, .diagram-viewport .sticky";

/** The `click` of a tap can come some frames after the release, or not at all. */
const CLICK_DELAY_MS = 350;

let pressEndsAt = 0;

/** Whether the user is pressing something that the next frame could move or remove. */
export function isPressingMovingTarget(): boolean {
  return performance.now() < pressEndsAt;
}

export function startPresses(): void {
  addEventListener("pointerdown", ({ target, button }) => {
    const isMoving = target instanceof Element && target.closest(MOVING_TARGETS) !== null;
    pressEndsAt = isMoving && button === 0 ? Infinity : 0;
  });
  addEventListener("pointerup", () => (pressEndsAt = Math.min(pressEndsAt, performance.now() + CLICK_DELAY_MS)));
  for (const type of ["click", "pointercancel", "contextmenu", "blur"]) addEventListener(type, () => (pressEndsAt = 0));
}

/** Keeps the click for the pressed element, even if the hand follows the element's motion and slips off it. */
export function capturePointer({ currentTarget, pointerId, isTrusted }: PointerEvent): void {
  // A synthetic event has no pointer to capture.
  if (isTrusted) (currentTarget as Element).setPointerCapture(pointerId);
}
