import { computed } from "@preact/signals";
import { situation } from "../model/situation.js";
import { fixedSpeed } from "./speed.js";
import { isPlaying, timeline, view } from "./store.js";

/** From this speed on, the headline changes too often for a screen reader to announce it. */
const MIN_UNANNOUNCED_SPEED = 0.5;

export const shownSituation = computed(() => {
  const shown = timeline.value;
  return situation(view.value.servers, view.value.moment, (from, to) => shown.isCut(from, to));
});
const headline = computed(() => shownSituation.value.headline);

/** The action that a newcomer should try next. */
export const suggestion = computed(() => shownSituation.value.suggests);

/** The state of the cluster in one sentence. */
export function Situation() {
  return (
    <p
      class="headline"
      aria-live={isPlaying.value && (fixedSpeed.value ?? 0) >= MIN_UNANNOUNCED_SPEED ? "off" : "polite"}
    >
      {headline.value}
    </p>
  );
}
