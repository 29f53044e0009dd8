import { signal } from "@preact/signals";
import { drawers } from "./drawer-state.js";

/** Whether the page shows only the stage and one large sentence. */
export const isLecture = signal(false);

/** Browsers only give the full screen after a click or a key. A lecture also works without it. */
export function enterLecture(): void {
  isLecture.value = true;
  drawers.value = [];
  if (navigator.userActivation?.isActive) document.documentElement.requestFullscreen?.().catch(() => {});
}

export function leaveLecture(): void {
  isLecture.value = false;
  if (document.fullscreenElement) void document.exitFullscreen();
}

/** In the full screen, the browser keeps the Escape key for itself. */
export function startLectures(): void {
  document.addEventListener("fullscreenchange", () => document.fullscreenElement ?? leaveLecture());
}
