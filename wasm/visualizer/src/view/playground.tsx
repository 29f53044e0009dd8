import { computed } from "@preact/signals";
import type { Settings } from "raftbare/simulator";
import { newCluster } from "../engine/acts.js";
import { Run } from "../engine/run.js";
import { crashLeader, restartAll, send } from "./acts.js";
import { isCalm } from "./motion.js";
import { Situation, suggestion } from "./situation.js";
import { begin, branch, isPlaying, servers, speed, view } from "./store.js";

/** At this speed, a message is easy to follow, and an election takes a few seconds. */
const SPEED = 0.05;
const SETTINGS: Partial<Settings> = { seed: 4, latency: [18_000, 24_000], election: [110_000, 400_000] };
/** Simulated times by which the cluster has a leader, and all nodes have the first value. */
const [ELECTED, AGREED] = [500_000, 650_000];

/** The first view: a cluster with a leader, to which the client has just sent a value. */
export function welcome(): void {
  const run = new Run();
  run.act(newCluster(5, SETTINGS));
  run.runTo(ELECTED);
  run.send(run.cluster.leader!, run.nextCommands()[0]!);
  if (isCalm()) run.runTo(AGREED);
  begin(run);
  speed.value = SPEED;
  isPlaying.value = !isCalm();
}

const command = computed(() => {
  void view.value; // The run is no signal, so this subscribes to its changes.
  return branch.value.run.nextCommands()[0];
});
const hasLeader = computed(() => servers.value.some(({ node }) => node?.role === "leader"));
const isAllUp = computed(() => servers.value.every(({ node }) => node !== undefined));

/** The simulation without a lesson: what happens, and what to try next. */
export function Playground() {
  const look = (act: typeof suggestion.value): string => (suggestion.value === act ? "main" : "");
  return (
    <section class="prompter playground" aria-label="Playground">
      <div class="words">
        <Situation />
        <p class="more">This is Raft: machines keep the same log of commands, so that their value survives crashes.</p>
      </div>
      <div class="row">
        <button type="button" class={`send ${look("send")}`} disabled={!hasLeader.value} onClick={send}>
          Send {command.value}
        </button>
        <button type="button" class={look("crash")} disabled={!hasLeader.value} onClick={crashLeader}>
          Crash the leader
        </button>
        <button type="button" class={look("restart")} disabled={isAllUp.value} onClick={restartAll}>
          Restart
        </button>
      </div>
    </section>
  );
}
