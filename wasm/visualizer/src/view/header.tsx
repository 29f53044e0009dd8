import { signal } from "@preact/signals";
import { timeControls } from "./controls.js";
import { drawers, toggleDrawer } from "./drawer-state.js";
import { undoably } from "./history.js";
import { areKeysListed } from "./keys.js";
import { isLecture } from "./lecture.js";
import { toggleLecture } from "./lesson-state.js";
import { SourceLinks } from "./sources.js";

const THEMES = { auto: "◐", light: "○", dark: "●" } as const;
const NEXT = { auto: "light", light: "dark", dark: "auto" } as const;
const theme = signal<keyof typeof THEMES>("auto");

function nextTheme(): void {
  theme.value = NEXT[theme.value];
  document.documentElement.dataset.theme = theme.value;
}

export function Header() {
  return (
    <header>
      <h1>
        raftbare <small>Watch Raft work, and try to break it</small>
      </h1>
      {!isLecture.value && (
        <>
          <span class="version" title="The page runs the library itself, compiled to WebAssembly.">
            core {__CORE_VERSION__}
          </span>
          <SourceLinks />
          <button
            type="button"
            aria-expanded={drawers.value.includes("Lessons")}
            onClick={() => toggleDrawer("Lessons")}
          >
            Learn
          </button>
          <button
            type="button"
            onClick={() => undoably(toggleLecture)}
            title="A lesson in large type, on the full screen (L)"
          >
            Lecture
          </button>
          {timeControls.value === "all" && (
            <button type="button" class="quiet key-list" onClick={() => (areKeysListed.value = true)} aria-label="Keys">
              ?
            </button>
          )}
          <button type="button" class="quiet" onClick={nextTheme} aria-label={`Colours: ${theme.value}. Change`}>
            {THEMES[theme.value]}
          </button>
        </>
      )}
    </header>
  );
}
