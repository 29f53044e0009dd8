import { type ClusterConfig, MOST_NODES } from "raftbare/simulator";
import { WITH_WITNESS } from "../engine/new-cluster.js";
import { addNode } from "../engine/options.js";
import type { Timeline } from "../engine/timeline.js";
import { currentLeader } from "../model/log.js";
import {
  type MemberRole,
  type Roles,
  idsWithRole,
  memberRole,
  nextConfig,
  remainingStep,
} from "../model/member-change.js";
import { currentConfig } from "../model/membership.js";
import { undoably } from "./history.js";
import { Menu } from "./menu.js";
import { act, startCluster, isPlaying, refuse, selectionSignal, timeline, view } from "./store.js";

/** The roles that the user has chosen since the last proposal. They apply at any time, and in any branch. */
const draft = selectionSignal<Roles>(new Map());

/** The roles that the user has proposed, and where in which run. They do not apply to its past, or to other branches. */
const proposal = selectionSignal<{ readonly roles: Roles; readonly run: Timeline; readonly lines: number } | undefined>(
  undefined,
);

function chosenRoles(): Roles {
  const last = proposal.value;
  const proposed = last?.run === timeline.value && last.lines <= view.value.lines ? last.roles : [];
  return new Map([...proposed, ...draft.value]);
}

function choose(id: number, role: MemberRole): void {
  draft.value = new Map(draft.value).set(id, role);
}

/** Proposes the next change towards these roles. */
function propose(config: ClusterConfig, roles: Roles): void {
  const { servers, moment } = view.value;
  const leader = currentLeader(servers);
  if (remainingStep(config, roles) === undefined) return refuse("First choose another role for a node.");
  if (idsWithRole(roles, "voter").every((id) => moment.witnesses.has(id)))
    return refuse("A cluster needs a voter that can lead.");
  if (leader === undefined) return refuse("There is no leader now. Propose the change again after the election.");
  if (leader.node!.transferTarget !== undefined)
    return refuse("The leader is transferring its leadership. Propose the change again afterwards.");
  const chosen = chosenRoles();
  act(({ cluster }) => cluster.proposeConfig(Number(leader.id), nextConfig(config, roles)));
  // The choice stays, also on a new branch: it can need a second change, and a proposal can be lost with its leader.
  proposal.value = { roles: chosen, run: timeline.value, lines: view.value.lines };
  draft.value = new Map();
}

function startChosenCluster(kind: string): void {
  undoably(() => (kind === "witness" ? startCluster(3, WITH_WITNESS) : startCluster(Number(kind))));
  isPlaying.value = true;
}

/** On Windows and Linux, an arrow key would choose the first entry of the closed menu, and so discard the run. */
function openOnArrow(event: KeyboardEvent): void {
  if (event.altKey || !event.key.startsWith("Arrow") || !("showPicker" in HTMLSelectElement.prototype)) return;
  event.preventDefault();
  (event.currentTarget as HTMLSelectElement).showPicker();
}

export function ClusterPanel() {
  const { ids, servers } = view.value;
  const config = currentConfig(servers);
  const chosen = chosenRoles();
  const roles = new Map(ids.map((id) => [id, chosen.get(id) ?? memberRole(config, id)]));
  const spare = Array.from({ length: MOST_NODES }, (_, at) => at + 1).find((id) => !ids.includes(id));
  return (
    <section class="card cluster" aria-label="Members">
      <h2>
        Members <small>{config?.toString()}</small>
      </h2>
      <p>
        {config?.isJointConsensus
          ? "Joint consensus: every decision now needs both majorities (§6)."
          : "A change of voters goes through joint consensus (§6): for a while both majorities are needed."}
      </p>
      <div class="members">
        {[...roles].map(([id, role]) => (
          <label key={id}>
            {id}{" "}
            <Menu value={role} onChoose={(value) => choose(id, value as MemberRole)}>
              <option value="voter">voter</option>
              <option value="non-voter">non-voter</option>
              <option value="none">not a member</option>
            </Menu>
          </label>
        ))}
      </div>
      <div class="row">
        <button
          type="button"
          class="main"
          disabled={!config || config.isJointConsensus}
          onClick={() => config && propose(config, roles)}
        >
          Propose the change
        </button>
        <button type="button" disabled={spare === undefined} onClick={() => act((run) => addNode(run, spare!))}>
          Add a node
        </button>
      </div>
      <p class="remaining-step" aria-live="polite">
        {(config && remainingStep(config, roles)) ?? ""}
      </p>
      <div class="row">
        <label>
          New cluster of{" "}
          <Menu value="" onChoose={startChosenCluster} onKeyDown={openOnArrow}>
            <option value="">…</option>
            {Array.from({ length: MOST_NODES }, (_, at) => (
              <option key={at} value={String(at + 1)}>
                {at + 1} {at === 0 ? "node" : "nodes"}
              </option>
            ))}
            <option value="witness">2 servers and a witness</option>
          </Menu>
        </label>
      </div>
    </section>
  );
}
