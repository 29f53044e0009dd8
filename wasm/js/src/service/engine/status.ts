import { MemberRole, ProblemCode } from "../../wasm/codes.js";
import type { ItemReader } from "../base/items.js";
import type { ServiceError } from "../base/error.js";
import { RELOAD } from "../machine/versions.js";

/** A node and its cluster, as this node sees them. The object stays the same until something changes. */
export interface Status {
  /** The role of this node. A node that is `stopped` has stopped for good. */
  readonly role: "follower" | "candidate" | "leader" | "stopped";
  /** The leader's node ID, if this node knows a leader. */
  readonly leader: number | undefined;
  /** The current term. Each election starts a new term. */
  readonly term: number;
  /** The node IDs of the voters. Empty until there is a cluster. */
  readonly members: readonly number[];
  /**
   * Problems, each with what to do. During an election, it is normal that there is no leader. A state that differs from
   * the leader's is reported for a minute, and one that differs from a replay soon after writes pause.
   */
  readonly problems: readonly string[];
  /** Why this node has stopped. `undefined` while it runs, and after {@link Service.stop}. */
  readonly error: ServiceError | undefined;
  /**
   * The version that the cluster has finalized, as far as this node knows; see {@link Machine.needsVersion}. Before the
   * first finalization, it is the highest version in the data. `undefined` if this node is outdated.
   */
  readonly version?: number | undefined;
  /** Whether this application is too old for the data of its cluster. The state is then stale: load the new version. */
  readonly isOutdated?: boolean;
  /**
   * Whether this node has confirmed writes that its leader lacks, as after a server was restored from a backup. It then
   * stays out of its cluster, also after a restart, and `state` keeps those writes.
   */
  readonly isLastCopy?: boolean;
}

/** The texts of the problems; see `wasm/src/service/status.rs`. */
const PROBLEMS: Record<ProblemCode, (argument: number) => string> = {
  memberTakesNothing: (id) => `node ${id} takes no log entries: restart it`,
  storeStalled: () => "the store does not finish a write: check the disk, then restart this node",
  noLeader: () => "there is no leader: a majority of the nodes must be open and connected",
  memberSilent: (id) => `node ${id} does not answer: open it again`,
  memberLostData: (id) => `node ${id} has lost data: close it, and never reuse its node ID`,
  firstNodeMissing: (id) => `a new cluster begins when all first nodes are open: open node ${id}`,
  otherFirstNodes: (id) => `node ${id} has other \`firstNodes\`: give all nodes the same list`,
  otherCluster: () => "another cluster uses the same transport: give each cluster its own",
  lostData: () => "this node has lost data and is excluded: close it, and never reuse its node ID",
  leaderLacksCommits: () =>
    "the leader lacks writes that this node has committed, and its store may have the only copy, so it stays out: keep the " +
    "store. If most nodes report this, close the others for good, and call unseal(). Otherwise replace `id` and " +
    "`firstNodes` by `name`, and then call recover() to keep those writes, or join() to give them up",
  snapshotDamaged: () => "the snapshot of the leader is damaged: close the leader",
  memberRejectsSnapshot: (id) => `the snapshot of this node arrives damaged at node ${id}: close this node`,
  notUpgraded: (id) => `the new version waits for node ${id}: open it with the new program`,
  outdated: (version) => `this node votes, but its state needs version ${version}: ${RELOAD}`,
  commandUnreadable: (index) => `this node votes, but cannot read log entry ${index}: ${RELOAD}`,
  memberStalled: (id) => `node ${id} is outdated: open it with the new program`,
  memberOutpaced: (id) => `node ${id} cannot catch up with the writes: write less, or give it a faster connection`,
  unknown: () => "this node has a problem that raftbare cannot describe: keep its store, and report this as a bug",
};

/** Reads a status that the module has written. */
export function readStatus(reader: ItemReader, current: number): Status {
  const role = reader.word(MemberRole);
  const leader = reader.number();
  const term = reader.number();
  const isOutdated = reader.number() === 1;
  const version = isOutdated ? undefined : current;
  const members = Array.from({ length: reader.number() }, () => reader.number());
  const codes = Array.from({ length: reader.number() }, () => [reader.word(ProblemCode), reader.number()] as const);
  const isLastCopy = codes.some(([code]) => code === "leaderLacksCommits");
  // Such a node has no leader, however many nodes are open.
  const problems = codes.flatMap(([code, argument]) =>
    isLastCopy && code === "noLeader" ? [] : PROBLEMS[code](argument),
  );
  return {
    role,
    leader: leader === 0 ? undefined : leader,
    term,
    members,
    problems,
    error: undefined,
    version,
    isOutdated,
    isLastCopy,
  };
}
