import { computed } from "@preact/signals";
import { flawLabel } from "../engine/flaws.js";
import { crashLeader, restartAll, send } from "./user-actions.js";
import { prefersReducedMotion } from "./motion.js";
import { Situation, suggestion } from "./situation.js";
import { branch, isPlaying, linkError, servers, view } from "./store.js";

const command = computed(() => {
  void view.value; // The run is not a signal, so this subscribes to its changes.
  return branch.value.run.nextCommands()[0];
});
const hasLeader = computed(() => servers.value.some(({ node }) => node?.role === "leader"));
const isAllUp = computed(() => servers.value.every(({ node }) => node !== undefined));
const subtitle = computed(() => {
  if (linkError.value !== undefined) return "The cluster below is not from the link.";
  const { flaw, broken } = view.value.moment;
  if (flaw !== undefined)
    return `This run has a planted bug, “${flawLabel(flaw)}”. “Calm cluster”, under “Break it”, starts without one.`;
  if (broken.length > 0)
    return "Raft's guarantees hold only while all nodes follow its rules and keep what they stored.";
  // With reduced motion, an action does not resume the page.
  if (prefersReducedMotion() && !isPlaying.value && suggestion.value === undefined)
    return "The page is paused. Press Play to see what follows.";
  return "This is Raft: machines keep the same log of commands, so that their value survives crashes.";
});

/** The simulation without a lesson: what happens, and what to try next. */
export function Playground() {
  const classOf = (act: typeof suggestion.value): string => (suggestion.value === act ? "main" : "");
  return (
    <section class="narration playground" aria-label="Playground">
      <div class="narration-text">
        {linkError.value === undefined ? (
          <Situation />
        ) : (
          <p class="headline link-error" role="alert">
            {linkError.value}
          </p>
        )}
        <p class="explanation">{subtitle.value}</p>
      </div>
      <div class="row">
        <button type="button" class={`send ${classOf("send")}`} disabled={!hasLeader.value} onClick={send}>
          Send {command.value}
        </button>
        <button type="button" class={classOf("crash")} disabled={!hasLeader.value} onClick={crashLeader}>
          Crash the leader
        </button>
        <button type="button" class={classOf("restart")} disabled={isAllUp.value} onClick={restartAll}>
          Restart
        </button>
      </div>
    </section>
  );
}
