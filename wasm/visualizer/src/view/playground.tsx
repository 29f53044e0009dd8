import { computed } from "@preact/signals";
import { crashLeader, restartAll, send } from "./acts.js";
import { Situation, suggestion } from "./situation.js";
import { branch, servers, view } from "./store.js";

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
