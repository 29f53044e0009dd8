import { useSignal } from "@preact/signals";
import type { Settings } from "raftbare/simulator";
import { act, view } from "./store.js";

interface Slider {
  readonly label: string;
  readonly min: number;
  readonly max: number;
  readonly step: number;
  readonly unit: string;
  readonly value: (settings: Settings) => number;
  readonly change: (value: number, settings: Settings) => Partial<Settings>;
}

const SLIDERS: readonly Slider[] = [
  {
    label: "Latency, about",
    min: 1,
    max: 200,
    step: 1,
    unit: "ms",
    value: ({ latency: [min, max] }) => Math.round((min + max) / 2_000),
    // A jitter of 25% lets messages overtake each other.
    change: (ms) => ({ latency: [ms * 750, ms * 1_250] }),
  },
  {
    label: "Loss",
    min: 0,
    max: 100,
    step: 5,
    unit: "%",
    // The simulator counts losses per thousand.
    value: ({ loss }) => loss / 10,
    change: (percent) => ({ loss: percent * 10 }),
  },
  {
    label: "Time to store",
    min: 0,
    max: 300,
    step: 1,
    unit: "ms",
    value: ({ disk }) => disk / 1_000,
    change: (ms) => ({ disk: ms * 1_000 }),
  },
  {
    label: "Heartbeat every",
    min: 10,
    max: 300,
    step: 10,
    unit: "ms",
    value: ({ heartbeat }) => heartbeat / 1_000,
    change: (ms) => ({ heartbeat: ms * 1_000 }),
  },
  {
    label: "Election timeout from",
    min: 20,
    max: 1_000,
    step: 10,
    unit: "ms",
    value: ({ election }) => election[0] / 1_000,
    change: (ms, { election }) => ({ election: [ms * 1_000, Math.max(ms * 1_000, election[1])] }),
  },
  {
    label: "Election timeout to",
    min: 20,
    max: 2_000,
    step: 10,
    unit: "ms",
    value: ({ election }) => election[1] / 1_000,
    change: (ms, { election }) => ({ election: [Math.min(ms * 1_000, election[0]), ms * 1_000] }),
  },
];

/** A slider that keeps a draft until its release, so that a drag is one change of the run, and no frame undoes it. */
function SettingSlider({ label, min, max, step, unit, value, change }: Slider) {
  const { settings } = view.value.moment;
  const draft = useSignal<number | undefined>(undefined);
  const shown = draft.value ?? value(settings);
  const release = (): void => {
    const chosen = draft.value;
    draft.value = undefined;
    if (chosen === undefined || chosen === value(settings)) return;
    act(({ cluster }) => cluster.setSettings(change(chosen, settings)));
  };
  return (
    <label>
      <span>{label}</span>
      <input
        type="range"
        min={min}
        max={max}
        step={step}
        value={String(shown)}
        onInput={(event) => (draft.value = event.currentTarget.valueAsNumber)}
        onChange={release}
        // A drag that returns to its start causes no `change`.
        onPointerUp={release}
        onPointerCancel={() => (draft.value = undefined)}
      />
      <span class="value">
        {shown} {unit}
      </span>
    </label>
  );
}

/** The timing of the network, the disks and the timers. */
export function SettingsPanel() {
  return (
    <section class="card settings" aria-label="Settings">
      <h2>Settings</h2>
      {SLIDERS.map((slider) => (
        <SettingSlider key={slider.label} {...slider} />
      ))}
    </section>
  );
}
