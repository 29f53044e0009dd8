import { boards, connectBoard } from "./boards.js";
import { type Act, follow, isFollowing, leaderChange, press } from "./live.js";
import { recording, timeline, view, watchRecording } from "./store.js";

const NAMES: Readonly<Record<Act, string>> = {
  kill: "Kill",
  stop: "Stop",
  start: "Start",
  cut: "Cut off",
  mend: "Connect",
};

const TITLES: Readonly<Record<Act, string>> = {
  kill: "End the process: no goodbye, no last write",
  stop: "Let the process stop in good order",
  start: "Start the process again, with its store",
  cut: "Nothing that it sends arrives, and nothing arrives there",
  mend: "Connect the node with the others again",
};

/** The buttons of a node. */
function Buttons({ id }: { id: number }) {
  const isUp = view.value.moment.outline.get(id) !== undefined;
  const isCut = timeline.value.isCut(id, id);
  const acts: Act[] = [...(isUp ? (["kill", "stop"] as const) : (["start"] as const)), isCut ? "mend" : "cut"];
  return (
    <div class="row" role="group" aria-label={`Node ${id}`}>
      <b>{id}</b>
      {acts.map((act) => (
        <button
          key={act}
          type="button"
          class={act === "start" || act === "mend" ? "main" : "bad"}
          title={TITLES[act]}
          onClick={() => void press(act, id)}
        >
          {NAMES[act]}
        </button>
      ))}
    </div>
  );
}

function Servers() {
  return (
    <>
      <p>
        <b>Live</b>: these nodes run on this machine. Kill the leader, and another one takes over. Pause to look at the
        past, in slow motion if you like: the cluster goes on.
      </p>
      {view.value.ids.map((id) => (
        <Buttons key={id} id={id} />
      ))}
      {leaderChange.value !== "" && (
        <p aria-live="polite">
          <b>Last change</b>: {leaderChange.value}.
        </p>
      )}
    </>
  );
}

function Boards() {
  return (
    <>
      <p>
        <b>Live</b>: the consoles of {boards.value} {boards.value === 1 ? "board" : "boards"} at this computer. Pull the cable
        of the leader, and another one takes over. The messages between boards are not shown.
      </p>
      <button type="button" onClick={() => void connectBoard()}>
        Connect another board
      </button>
    </>
  );
}

/** A running cluster: what it is, and what can be done to it. */
export function LiveBar() {
  return (
    <section class="card recording-bar live-bar" aria-label="Running cluster">
      {recording.value?.live === "boards" ? <Boards /> : <Servers />}
      <div class="row">
        <button type="button" class="main" disabled={isFollowing.value} onClick={follow}>
          Go to now
        </button>
        <button type="button" onClick={() => watchRecording(undefined)}>
          Leave for the simulation
        </button>
      </div>
    </section>
  );
}
