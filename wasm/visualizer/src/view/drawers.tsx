import type { ComponentChild } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { BreakIt } from "./break-it.js";
import { ClusterPanel } from "./cluster.js";
import { hasTab, isInLesson, wantsAll } from "./controls.js";
import { type DrawerName, drawers, DRAWER_TABS, toggleDrawer } from "./drawer-state.js";
import { Feed } from "./feed.js";
import { Flights } from "./flights.js";
import { CodePanel } from "./lesson-code.js";
import { LessonList } from "./lesson-list.js";
import { step } from "./lesson-state.js";
import { Logs } from "./logs.js";
import { Network } from "./network.js";
import { NodePanel } from "./node-panel.js";
import { OptionsPanel } from "./options.js";
import { SimulationControls } from "./read-only.js";
import { RecordingPanel } from "./recording.js";
import { Requests } from "./requests.js";
import { Rules } from "./rules.js";
import { ScenarioPanel } from "./scenario.js";
import { SettingsPanel } from "./settings.js";
import { Sources } from "./sources.js";
import { SpaceTime } from "./space-time.js";
import { recording } from "./store.js";
import { TryIt } from "./try-it.js";
import { RecordedNetwork, RecordedSetup } from "./unrecorded.js";

const CONTENTS: Readonly<Record<DrawerName, ComponentChild>> = {
  Lessons: (
    <>
      <LessonList />
      <Sources />
    </>
  ),
  Code: <CodePanel />,
  Node: <NodePanel />,
  Events: (
    <>
      <Feed />
      <Requests />
    </>
  ),
  Logs: <Logs />,
  Messages: <Flights />,
  Diagram: <SpaceTime />,
  Network: (
    <>
      <Network />
      <SettingsPanel />
    </>
  ),
  Setup: (
    <>
      <ClusterPanel />
      <OptionsPanel />
    </>
  ),
  "Break it": (
    <>
      <TryIt />
      <BreakIt />
    </>
  ),
  Files: (
    <>
      <SimulationControls>
        <ScenarioPanel />
      </SimulationControls>
      <RecordingPanel />
    </>
  ),
};

/** What a recording has in the place of the simulation's controls. */
const RECORDED: Partial<typeof CONTENTS> = {
  Network: <RecordedNetwork />,
  Setup: <RecordedSetup />,
  "Break it": <Rules />,
};

/** Whether a drawer has content now. The drawers that change a simulation do not apply to a running cluster. */
function hasContent(name: DrawerName): boolean {
  if (name === "Code") return step.value?.code !== undefined;
  return !recording.value?.live || !["Network", "Setup"].includes(name);
}

/** The open drawers, beside or below the stage. Closed drawers are not rendered. */
export function Drawers() {
  const column = useRef<HTMLElement>(null);
  const open = drawers.value.filter(hasContent);
  useLayoutEffect(() => {
    const newest = column.current?.querySelector<HTMLElement>(`[data-drawer="${open.at(-1)}"]`);
    if (newest) column.current!.scrollTop = newest.offsetTop;
  }, [drawers.value]);
  if (open.length === 0) return null;
  const names = (Object.keys(CONTENTS) as DrawerName[]).filter((name) => open.includes(name));
  return (
    <aside class="drawers" aria-label="Open drawers" tabIndex={0} ref={column}>
      {names.map((name) => (
        <div key={name} class="drawer" data-drawer={name}>
          <button
            type="button"
            class="quiet close"
            aria-label={`Close the drawer ${name}`}
            onClick={() => toggleDrawer(name)}
          >
            ×
          </button>
          {(recording.value && RECORDED[name]) ?? CONTENTS[name]}
        </div>
      ))}
    </aside>
  );
}

export function DrawerTabs() {
  return (
    <nav class="drawer-tabs" aria-label="Drawers">
      {DRAWER_TABS.filter((name) => hasContent(name) && hasTab(name)).map((name) => (
        <button
          key={name}
          type="button"
          aria-expanded={drawers.value.includes(name)}
          onClick={() => toggleDrawer(name)}
        >
          {name}
        </button>
      ))}
      {isInLesson.value && (
        <button
          type="button"
          aria-label={wantsAll.value ? "Fewer controls" : "More controls"}
          onClick={() => (wantsAll.value = !wantsAll.value)}
        >
          {wantsAll.value ? "Fewer" : "More…"}
        </button>
      )}
    </nav>
  );
}
