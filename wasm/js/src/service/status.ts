import type { ItemReader } from "./items.js";
import type { ServiceError } from "./error.js";

/** A node and its cluster, as this node sees them. The object stays the same until something changes. */
export interface Status {
  /** The role of this node. A node that is `stopped` does nothing any longer. */
  readonly role: "follower" | "candidate" | "leader" | "stopped";
  /** The number of the leader, if this node knows one. */
  readonly leader: number | undefined;
  /** The number of the current term. Each election begins a new one. */
  readonly term: number;
  /** The numbers of the nodes in the cluster. Empty until there is a cluster. */
  readonly members: readonly number[];
  /** Problems, each with what to do. During an election, it is normal that there is no leader. */
  readonly problems: readonly string[];
  /** Why this node has stopped. `undefined` while it runs, and after {@link Service.stop}. */
  readonly error: ServiceError | undefined;
}

const ROLES = ["follower", "candidate", "leader"] as const;

/** The texts of the problems, in the order of `wasm/src/service/status.rs`. */
const PROBLEMS: readonly ((id: number) => string)[] = [
  (id) => `node ${id} takes no log entries: restart it`,
  () => "the store does not finish a write: check the disk, then restart this node",
  () => "there is no leader: a majority of the nodes must be open and connected",
  (id) => `node ${id} does not answer: open it again`,
  (id) => `node ${id} has lost data: close it, and do not use its number again`,
  (id) => `a new cluster begins when all first nodes are open: open node ${id}`,
  (id) => `node ${id} has other \`firstNodes\`: give all nodes the same list`,
  () => "another cluster uses the same transport: give each cluster its own",
  () => "this node has lost data and is excluded: close it, and do not use its number again",
  () => "the snapshot of the leader is damaged: close the leader",
  (id) => `the snapshot of this node arrives damaged at node ${id}: close this node`,
];

/** Reads a status that the module has written. */
export function readStatus(reader: ItemReader): Status {
  const role = ROLES[reader.number()]!;
  const leader = reader.number();
  const term = reader.number();
  const members = Array.from({ length: reader.number() }, () => reader.number());
  const problems = Array.from({ length: reader.number() }, () => PROBLEMS[reader.number()]!(reader.number()));
  return { role, leader: leader === 0 ? undefined : leader, term, members, problems, error: undefined };
}
