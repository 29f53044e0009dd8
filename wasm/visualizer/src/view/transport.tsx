import { computed } from "@preact/signals";
import { backAction, backEvent, stepAction, stepEvent } from "../engine/steps.js";
import { seconds } from "../model/words.js";
import type { Timeline } from "../engine/timeline.js";
import { isInLesson } from "./controls.js";
import { hasStepEnded, isExercise, playNextStep, playsAllSteps } from "./lesson-state.js";
import { isFollowing } from "./live.js";
import { Menu } from "./menu.js";
import { SPEEDS, chooseSpeed, selectedSpeed } from "./speed.js";
import { isPlaying, move, recording, timeline, view } from "./store.js";

const isRunOver = computed(() => view.value.isOver);

export function step(how: (run: Timeline) => boolean): void {
  isPlaying.value = false;
  move((run) => void how(run));
}

export const steps = { backEvent, backAction, stepAction, stepEvent };

/** After a step of a lesson, what follows is the next step. */
export function togglePlay(): void {
  if (hasStepEnded.value) playNextStep();
  else isPlaying.value = !isPlaying.value;
}

function speedText(value: number): string {
  return value >= 1 ? `${value}×` : `1/${Math.round(1 / value)}`;
}

function Icon({ path }: { path: string }) {
  return (
    <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
      <path d={path} />
    </svg>
  );
}

function pressPlay(): void {
  if (hasStepEnded.value) playsAllSteps.value = true;
  togglePlay();
}

export function Play() {
  // In the steps of a lesson, "Next" is the main button.
  const isMain = !isInLesson.value || isExercise.value;
  return (
    <button
      type="button"
      class={isMain ? "play main" : "play"}
      onClick={pressPlay}
      disabled={isRunOver.value}
      title="Space"
    >
      <Icon path={isPlaying.value ? "M3 2h4v12H3zM9 2h4v12H9z" : "M4 2v12l9-6z"} /> {isPlaying.value ? "Pause" : "Play"}
    </button>
  );
}

export function PlayOnly() {
  return (
    <section class="transport" aria-label="Time">
      <Play />
    </section>
  );
}

const SLIDER_STEP_US = 1_000;

function pauseForDrag({ button }: PointerEvent): void {
  if (button === 0) isPlaying.value = false;
}

export function Transport() {
  const { now, end, lines, isAtEnd, isOver } = view.value;
  const { first, nextAt } = timeline.value;
  const isFirst = lines <= first.lines;
  const isLast = nextAt === undefined && !recording.value?.live;
  // A lesson is played to its end before it is shown, but its reader is not looking back.
  const endText = isInLesson.value ? `of ${seconds(end)}` : `the past; to ${seconds(end)}`;
  const seek = (event: Event): void => {
    isPlaying.value = false;
    const time = Number((event.currentTarget as HTMLInputElement).value);
    move((run) => run.seekTime(Math.min(time, end)));
  };
  return (
    <section class="transport" aria-label="Time">
      <div class="buttons">
        <button
          type="button"
          onClick={() => step(backEvent)}
          disabled={isFirst}
          title="Back to before the last event (←)"
          aria-label="Back by an event"
        >
          <Icon path="M3 2v12h2V2zM14 2 6 8l8 6z" /> <span class="unit">event</span>
        </button>
        <button
          type="button"
          onClick={() => step(backAction)}
          disabled={isFirst}
          title="Back by one action (Shift ←)"
          aria-label="Back by an action"
        >
          <Icon path="M12 2 4 8l8 6z" /> <span class="unit">action</span>
        </button>
        <Play />
        <button
          type="button"
          onClick={() => step(stepAction)}
          disabled={isLast}
          title="One action (Shift →)"
          aria-label="On by an action"
        >
          <span class="unit">action</span> <Icon path="M4 2v12l8-6z" />
        </button>
        <button
          type="button"
          onClick={() => step(stepEvent)}
          disabled={isLast}
          title="The next event and what follows at once (→)"
          aria-label="On by an event"
        >
          <span class="unit">event</span> <Icon path="M2 2v12l8-6zM11 2h2v12h-2z" />
        </button>
      </div>
      <div class="timeline">
        <span class="value">{seconds(now)}</span>
        <input
          type="range"
          aria-label="Time"
          aria-valuetext={seconds(now)}
          min={Math.floor(first.time / SLIDER_STEP_US) * SLIDER_STEP_US}
          // A slider stops only at whole steps, and its last step must reach the present.
          max={Math.ceil(end / SLIDER_STEP_US) * SLIDER_STEP_US}
          step={SLIDER_STEP_US}
          value={now}
          onPointerDown={pauseForDrag}
          onInput={seek}
        />
        <span class="end">{isOver ? "ended" : isAtEnd || isFollowing.value ? "now" : endText}</span>
        <label class="speed">
          <span>Speed</span>
          <Menu
            value={String(selectedSpeed.value ?? "auto")}
            onChoose={(value) => chooseSpeed(value === "auto" ? undefined : Number(value))}
          >
            <option value="auto">Auto</option>
            {SPEEDS.map((speed) => (
              <option key={speed} value={String(speed)}>
                {speedText(speed)}
              </option>
            ))}
          </Menu>
        </label>
      </div>
    </section>
  );
}
