import type { Status } from "../status.js";
import { votersOf } from "../view.js";
import type { Link } from "./link.js";
import type { Seeking, Situation } from "./discovery.js";

/**
 * Whether a member can change the state, or what it waits for.
 *
 * | Condition | Meaning |
 * |---|---|
 * | `ready` | it has a leader |
 * | `no-cluster` | it has found no cluster yet: wait, or call `create()` |
 * | `joining` | it waits to be admitted, or for an election |
 * | `refused` | the cluster does not admit it |
 * | `offline` | its transport reaches nobody |
 * | `no-majority` | too many of the members that vote are away |
 * | `storage-full` | it shows its last state, and goes on when the browser has room again |
 * | `stopped` | it does nothing any longer |
 */
export type Condition =
  "ready" | "no-cluster" | "joining" | "refused" | "offline" | "no-majority" | "storage-full" | "stopped";

/** A member of a cluster. */
export interface Peer {
  readonly id: number;
  readonly label: string | undefined;
  /** A member without a vote has a copy, and can read and write. */
  readonly votes: boolean;
  readonly isPresent: boolean;
}

/** The status of a member. `problems` has sentences that a page can show. */
export interface MemberStatus extends Status {
  /** The number that this member has drawn. It draws a new one when it joins with an empty store. */
  readonly id: number;
  /** The identity of its cluster, if it has one. */
  readonly cluster: number | undefined;
  readonly condition: Condition;
  /** All members, with this one. */
  readonly peers: readonly Peer[];
  /** Another cluster has the same name and transport. Their states stay apart until the members of one call `join()`. */
  readonly seesOtherCluster: boolean;
}

/** Members without a leader call about once a second. */
const HEARD_MS = 3_500;

const OTHER_CLUSTER =
  "another group has the same name, and its changes do not appear here. A server may have started " +
  "without its data. Keep a copy of this group's data before you join the other group, which replaces it";

function peersOf({ view, leader, belonging, label }: Situation, link: Link): Peer[] {
  const people = new Map(belonging.people.map((person) => [person.id, person]));
  return view.seats.map(({ id, votes }) => {
    const person = people.get(id);
    const isPresent = link.silence(id) < HEARD_MS || (leader !== undefined && person?.isPresent !== false);
    return { id, label: id === view.id ? label : person?.label, votes, isPresent };
  });
}

const nameOf = ({ id, label }: Peer): string => label ?? `member ${id}`;

/** Says who must come back. */
function waitFor(missing: readonly Peer[], needed: number): string {
  const names = missing.map(nameOf);
  const all = (word: string): string => [names.slice(0, -1).join(", "), names.at(-1)].filter(Boolean).join(` ${word} `);
  if (needed === 1) return `changes wait until ${all("or")} is back`;
  return `changes wait until ${needed < names.length ? `${needed} of ` : ""}${all("and")} are back`;
}

function diagnose(
  situation: Situation,
  peers: readonly Peer[],
  link: Link,
  seeking: Seeking,
): [Condition, ...string[]] {
  const { view, leader, belonging } = situation;
  const { offline } = link;
  const { refusal } = seeking;
  const missing = peers.filter(({ votes, isPresent }) => votes && !isPresent);
  if (leader !== undefined && !view.hasLostData) {
    return ["ready", ...(offline === undefined ? missing.map((peer) => `${nameOf(peer)} is away`) : [offline.message])];
  }
  if (offline !== undefined) return ["offline", offline.message];
  if (refusal?.isFull === true) return ["refused", "the group is full: wait until somebody leaves"];
  if (refusal !== undefined) return ["refused", "the group does not admit this device: ask a member for an invitation"];
  if (seeking.isAsking) return ["joining", "this device waits to be admitted"];
  if (belonging.cluster === 0 || (seeking.isStranded && peers.length === 0)) {
    return ["no-cluster", "nobody shares this yet, or they are away: wait for them, or begin a new group"];
  }
  const needed = missing.length - Math.floor((votersOf(view).length - 1) / 2);
  if (needed > 0 && !link.hasTransport)
    return ["offline", `this program has no \`transport\`, so ${waitFor(missing, needed)}`];
  if (!seeking.isStranded || needed <= 0) return ["joining", "the members are getting in touch"];
  const isAlone = peers.every(({ id, isPresent }) => id === view.id || !isPresent);
  return [
    "no-majority",
    `${isAlone ? "nobody else answers" : "too few members are there"}: ${waitFor(missing, needed)}`,
  ];
}

/** Returns the status of a member whose node has this one. */
export function report(status: Status, situation: Situation, link: Link, seeking: Seeking): MemberStatus {
  const own = { id: situation.view.id, cluster: situation.belonging.cluster || undefined };
  if (status.role === "stopped") return { ...status, ...own, condition: "stopped", peers: [], seesOtherCluster: false };
  const peers = peersOf(situation, link);
  const [condition, ...words] = diagnose(situation, peers, link, seeking);
  const problems = [...words, ...status.problems, ...(seeking.seesOther ? [OTHER_CLUSTER] : [])];
  return { ...status, ...own, problems, condition, peers, seesOtherCluster: seeking.seesOther };
}
