import { seconds } from "../model/words.js";
import { LiveBar } from "./live-bar.js";
import { Verdict } from "./rules.js";
import { Situation } from "./situation.js";
import { recording, servers, watchRecording } from "./store.js";

/** The headline of a recording, with a button that returns to the simulation. */
export function RecordingBar() {
  if (recording.value === undefined) return null;
  if (recording.value.live) return <LiveBar />;
  const { name, playback } = recording.value;
  return (
    <section class="narration" aria-label="Recording">
      <div class="narration-text">
        <Situation />
        <p class="explanation">
          <b>{name}</b>: {playback.length} events of {servers.value.length} nodes in {seconds(playback.end)}.{" "}
          <Verdict />
        </p>
      </div>
      <div class="row">
        <button type="button" class="main" onClick={() => watchRecording(undefined)}>
          Back to the simulation
        </button>
      </div>
    </section>
  );
}
