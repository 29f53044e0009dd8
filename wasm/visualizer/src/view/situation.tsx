import { computed } from "@preact/signals";
import { situation } from "../model/situation.js";
import { isPlaying, speed, timeline, view } from "./store.js";

/** From this speed on, nobody can listen to every change. */
const READABLE = 0.5;

const present = computed(() => {
  const shown = timeline.value;
  return situation(view.value.servers, view.value.moment, shown.outgoing, (from, to) => shown.isCut(from, to));
});
const says = computed(() => present.value.says);

/** The action that a newcomer should try next. */
export const suggestion = computed(() => present.value.suggests);

/** The state of the cluster in one sentence. */
export function Situation() {
  return (
    <p class="says" aria-live={isPlaying.value && speed.value >= READABLE ? "off" : "polite"}>
      {says.value}
    </p>
  );
}
