import { signal } from "@preact/signals";
import { ClusterConfig, MOST_NODES } from "raftbare/simulator";
import { WITH_WITNESS } from "../engine/new-cluster.js";
import { membership, currentConfig } from "../model/membership.js";
import { currentLeader } from "../model/log.js";
import { act, startCluster, isPlaying, message, view } from "./store.js";

type MemberRole = "voter" | "non-voter" | "none";
/** The roles that the operator has chosen. Other nodes keep theirs. */
const wanted = signal<ReadonlyMap<number, MemberRole>>(new Map());

function currentRole(id: number, config: ClusterConfig | undefined): MemberRole {
  const current = membership(config, BigInt(id));
  return current === "voter" || current === "leaving" ? "voter" : current === "non-voter" ? "non-voter" : "none";
}

/** Proposes the chosen membership, through joint consensus if the voters change. */
function change(config: ClusterConfig): void {
  const { ids, servers } = view.value;
  const leader = currentLeader(servers);
  if (leader === undefined) {
    message.value = "There is no leader now, so the members cannot change.";
    return;
  }
  const roles = new Map(ids.map((id) => [id, wanted.value.get(id) ?? currentRole(id, config)]));
  const idsWithRole = (role: MemberRole): bigint[] => ids.filter((id) => roles.get(id) === role).map(BigInt);
  const voters = idsWithRole("voter");
  if (voters.length === 0) {
    message.value = "A cluster needs a voter.";
    return;
  }
  const old = [...config.voters];
  const isSame = old.length === voters.length && old.every((id) => voters.includes(id));
  const newVoters = isSame ? [] : voters;
  const nonVoters = idsWithRole("non-voter").filter((id) => !old.includes(id));
  act(({ cluster }) => {
    cluster.proposeConfig(Number(leader.id), new ClusterConfig({ voters: old, newVoters, nonVoters }));
  });
  wanted.value = new Map();
}

export function ClusterPanel() {
  const { ids, servers } = view.value;
  const config = currentConfig(servers);
  const choose = (id: number, role: string): void => {
    wanted.value = new Map([...wanted.value, [id, role as MemberRole]]);
  };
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
        {ids.map((id) => (
          <label key={id}>
            {id}{" "}
            <select
              value={wanted.value.get(id) ?? currentRole(id, config)}
              onChange={(event) => choose(id, event.currentTarget.value)}
            >
              <option value="voter">voter</option>
              <option value="non-voter">non-voter</option>
              <option value="none">not a member</option>
            </select>
          </label>
        ))}
      </div>
      <div class="row">
        <button
          type="button"
          class="main"
          disabled={!config || config.isJointConsensus}
          onClick={() => config && change(config)}
        >
          Propose the change
        </button>
        <button
          type="button"
          disabled={spare === undefined}
          onClick={() => act(({ cluster }) => cluster.start(spare!))}
        >
          Add a node
        </button>
      </div>
      <div class="row">
        <label>
          New cluster of{" "}
          <select
            value=""
            onChange={(event) => {
              const { value } = event.currentTarget;
              if (value === "witness") startCluster(3, WITH_WITNESS);
              else startCluster(Number(value));
              isPlaying.value = true;
            }}
          >
            <option value="">…</option>
            {Array.from({ length: MOST_NODES }, (_, at) => (
              <option key={at} value={String(at + 1)}>
                {at + 1} {at === 0 ? "node" : "nodes"}
              </option>
            ))}
            <option value="witness">2 servers and a witness</option>
          </select>
        </label>
      </div>
    </section>
  );
}
