import { crashOrRestart, fireTimer, propose, proposeToLeader, takeSnapshot } from "./acts.js";
import { drawers } from "./drawer-state.js";
import { isLecture, leaveLecture } from "./lecture.js";
import { back, isExercise, next, toggleLecture } from "./lesson-state.js";
import { selectedNode, view } from "./store.js";
import { changeSpeed, step, steps, togglePlay } from "./transport.js";

/** The actions of keys. Each also has a button. */
const KEYS: Readonly<Record<string, () => void>> = {
  " ": togglePlay,
  ArrowRight: () => step(steps.stepEvent),
  ArrowLeft: () => step(steps.backEvent),
  "Shift+ArrowRight": () => step(steps.stepAction),
  "Shift+ArrowLeft": () => step(steps.backAction),
  "+": () => changeSpeed(1),
  "-": () => changeSpeed(-1),
  p: () => propose(),
  "Shift+P": () => proposeToLeader(),
  t: fireTimer,
  c: crashOrRestart,
  s: takeSnapshot,
  n: next,
  b: back,
  PageDown: next,
  PageUp: back,
  l: toggleLecture,
  Escape: () => (drawers.value = []),
};

/** In a lecture, the keys are those of slides. */
function lectureKeys(): typeof KEYS {
  const space = isExercise.value ? togglePlay : next;
  return { ...KEYS, " ": space, ArrowRight: next, ArrowLeft: back, Escape: leaveLecture };
}

/** Returns whether the focused element handles the key itself. */
function isTaken(event: KeyboardEvent): boolean {
  const target = event.target as HTMLElement;
  if (event.ctrlKey || event.metaKey || event.altKey) return true;
  if (target.closest("input, select, textarea") !== null) return true;
  if (event.key === "Escape") return document.querySelector(":popover-open") !== null;
  if (event.key.startsWith("Page")) return !isLecture.value && target.closest(".drawers") !== null;
  return event.key === " " && target.closest("button, summary, [tabindex]") !== null;
}

export function startKeys(): void {
  addEventListener("keydown", (event) => {
    if (isTaken(event)) return;
    const node = Number(event.key);
    const name =
      event.shiftKey && event.key.length > 1 ? `Shift+${event.key}` : event.key === "P" ? "Shift+P" : event.key;
    const keys = isLecture.value ? lectureKeys() : KEYS;
    if (node >= 1 && view.value.ids.includes(node)) selectedNode.value = node;
    else if (keys[name] !== undefined) keys[name]();
    else return;
    event.preventDefault();
  });
}
