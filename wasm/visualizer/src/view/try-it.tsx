import { forgetVote, splitVote } from "../engine/demos.js";
import { undoably } from "./history.js";
import { act, startCluster, isPlaying, view } from "./store.js";

function split(): void {
  if (view.value.ids.length - view.value.moment.witnesses.size < 3 || view.value.isOver)
    undoably(() => startCluster(5));
  act(splitVote);
  isPlaying.value = true;
}

function twoLeaders(): void {
  undoably(() => startCluster(3));
  act(forgetVote);
}

/** Buttons for demonstrations that would be hard to set up manually. */
export function TryIt() {
  return (
    <section class="card demos" aria-label="Demonstrations">
      <h2>Try it</h2>
      <button type="button" onClick={split} title="Stops the leader and lets two nodes stand at once">
        Split the vote
      </button>
      <button type="button" onClick={twoLeaders} title="Makes a node forget its vote, until two lead one term">
        Two leaders
      </button>
      <button
        type="button"
        onClick={() => {
          undoably(() => startCluster(5));
          isPlaying.value = true;
        }}
      >
        Calm cluster
      </button>
    </section>
  );
}
