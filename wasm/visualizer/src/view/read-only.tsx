import type { ComponentChildren } from "preact";
import { readOnly, recording } from "./store.js";

/** Controls that change the run. They are disabled for recordings. */
export function SimulationControls({ children }: { children: ComponentChildren }) {
  // The buttons for running nodes are elsewhere.
  if (recording.value?.live) return null;
  const isOff = recording.value !== undefined;
  return (
    <fieldset class="simulation-controls" disabled={isOff} title={isOff ? readOnly.value : undefined}>
      {children}
    </fieldset>
  );
}
