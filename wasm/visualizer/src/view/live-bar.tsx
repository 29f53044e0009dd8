import { boards, connectBoard } from "./boards.js";
import { type NodeAction, follow, isFollowing, leaderChange, sendNodeAction } from "./live.js";
import { findings } from "./checks.js";
import { Verdict } from "./rules.js";
import { Situation } from "./situation.js";
import { computedByValue } from "./computed-by-value.js";
import { recording, timeline, view, watchRecording } from "./store.js";

const NAMES: Readonly<Record<NodeAction, string>> = {
  kill: "Kill",
  stop: "Stop",
  start: "Start",
  cut: "Cut off",
  mend: "Connect",
};

const TITLES: Readonly<Record<NodeAction, string>> = {
  kill: "Kill the process, without a graceful shutdown",
  stop: "Shut the process down gracefully",
  start: "Start the process again, with its store",
  cut: "Drop all messages to and from this node",
  mend: "Connect the node with the others again",
};

/** The buttons of a node. */
function Buttons({ id, isUp, isCut }: { id: number; isUp: boolean; isCut: boolean }) {
  const acts: NodeAction[] = [...(isUp ? (["kill", "stop"] as const) : (["start"] as const)), isCut ? "mend" : "cut"];
  return (
    <div role="group" aria-label={`Node ${id}`}>
      <b>{id}</b>
      {acts.map((act) => (
        <button
          key={act}
          type="button"
          class={act === "start" || act === "mend" ? "main" : "bad"}
          title={TITLES[act]}
          onClick={() => void sendNodeAction(act, id)}
        >
          {NAMES[act]}
        </button>
      ))}
    </div>
  );
}

/** The nodes and their status. Which nodes are cut off is always current, even while the page shows the past. */
const processes = computedByValue(() =>
  view.value.servers.map(({ id, node }) => {
    const own = Number(id);
    return { id: own, isUp: node !== undefined, isCut: timeline.value.isCut(own, own) };
  }),
);

function Servers() {
  return (
    <div class="processes">
      {processes.value.map((process) => (
        <Buttons key={process.id} {...process} />
      ))}
    </div>
  );
}

function More({ showsBoards }: { showsBoards: boolean }) {
  if (showsBoards) {
    const count = `${boards.value} ${boards.value === 1 ? "board" : "boards"}`;
    return (
      <>Live: {count} at this computer, without their messages. Pull the cable of the leader, and another takes over.</>
    );
  }
  if (findings.value?.broken.length) return <Verdict />;
  if (leaderChange.value === "")
    return <>Live: these nodes run on this machine. Kill the leader, and another takes over.</>;
  return (
    <>
      <b>Last change</b>: {leaderChange.value}.
    </>
  );
}

/** The headline of a running cluster, and the buttons that control its nodes. */
export function LiveBar() {
  const showsBoards = recording.value?.live === "boards";
  return (
    <section class="narration live" aria-label="Running cluster">
      <div class="narration-text">
        <Situation />
        <p class="explanation" aria-live="polite">
          <More showsBoards={showsBoards} />
        </p>
      </div>
      <div class="row">
        {showsBoards && (
          <button type="button" onClick={() => void connectBoard()}>
            Connect another board
          </button>
        )}
        <button type="button" class="main" disabled={isFollowing.value} onClick={follow}>
          Go to now
        </button>
        <button type="button" onClick={() => watchRecording(undefined)}>
          Leave for the simulation
        </button>
      </div>
      {!showsBoards && <Servers />}
    </section>
  );
}
