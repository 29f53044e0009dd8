import { ClusterConfig } from "raftbare/simulator";
import { type Membership, membership } from "./membership.js";

export type MemberRole = "voter" | "non-voter" | "none";

/** The role that each node shall have. */
export type Roles = ReadonlyMap<number, MemberRole>;

const ROLES: Readonly<Record<Membership, MemberRole>> = {
  voter: "voter",
  joining: "voter",
  "non-voter": "non-voter",
  leaving: "none",
  "non-member": "none",
};

/** The role of a node. In joint consensus, that is its role in the new configuration. */
export function memberRole(config: ClusterConfig | undefined, id: number): MemberRole {
  return ROLES[membership(config, BigInt(id))];
}

export function idsWithRole(roles: Roles, role: MemberRole): number[] {
  return [...roles.keys()].filter((id) => roles.get(id) === role);
}

/** The next configuration towards these roles. No node can be both voter and non-voter, so a demoted voter leaves first. */
export function nextConfig(config: ClusterConfig, roles: Roles): ClusterConfig {
  const voters = [...config.voters];
  const wanted = idsWithRole(roles, "voter").map(BigInt);
  const isSame = voters.length === wanted.length && voters.every((id) => wanted.includes(id));
  const nonVoters = idsWithRole(roles, "non-voter")
    .map(BigInt)
    .filter((id) => !voters.includes(id));
  return new ClusterConfig({ voters, newVoters: isSame ? [] : wanted, nonVoters });
}

/** What the user must still do until the nodes have these roles; `undefined` if nothing. */
export function remainingStep(config: ClusterConfig, roles: Roles): string | undefined {
  const open = new Map([...roles].filter(([id, role]) => role !== memberRole(config, id)));
  if (open.size === 0) return undefined;
  const later = config.isJointConsensus ? "when joint consensus has ended" : undefined;
  if (idsWithRole(open, "non-voter").some((id) => memberRole(config, id) === "voter")) {
    return `A voter becomes a non-voter in two changes: the first removes it, and the second adds it again. Propose the first ${later ?? "now"}.`;
  }
  const steps = [...open].map(([id, role]) => `node ${id} ${role === "none" ? "leaves" : `becomes a ${role}`}`);
  return `Still to come: ${steps.join(", ")}. Press “Propose the change” ${later ?? "for that"}.`;
}
