import type { ClusterConfigJson } from "./config.js";

/**
 * The role of a node (§5.1, figure 4).
 *
 * ```ts
 * const interval = node.role === "leader" ? 50 : 300 + 300 * Math.random();
 * ```
 */
export type Role = "follower" | "candidate" | "leader";

/**
 * The outcome of a proposed entry, returned by {@link RaftNode.getCommitStatus}.
 *
 * - `"in-progress"`: not decided yet.
 * - `"committed"`: the entry will never change or be lost.
 * - `"rejected"`: another entry was committed at its index, so this one never will be.
 * - `"unknown"`: a snapshot has replaced this part of the log.
 *
 * ```ts
 * if (node.getCommitStatus(position) === "committed") answer(client);
 * ```
 */
export type CommitStatus = "in-progress" | "committed" | "rejected" | "unknown";

/**
 * The state of a read, returned by {@link RaftNode.readStatus}.
 *
 * - `pending`: not confirmed yet.
 * - `ready`: answer it from a state to which all entries up to `index` are applied.
 * - `lost`: this node is no longer the leader of that term: start a new read at the leader.
 *
 * ```ts
 * const status = node.readStatus(token);
 * if (status.type === "ready" && applied >= status.index) answer(client, state);
 * ```
 */
export type ReadStatus =
  { readonly type: "pending" } | { readonly type: "ready"; readonly index: bigint } | { readonly type: "lost" };

/** The state of a node in JSON; {@link RaftNode.toJSON} returns it. Properties without a value are left out. */
export interface NodeJson {
  readonly id: string;
  readonly role: Role;
  readonly currentTerm: string;
  readonly votedFor?: string;
  readonly leaderId?: string;
  readonly commitIndex: string;
  readonly isPreCandidate: boolean;
  readonly durableIndex: string;
  readonly transferTarget?: string;
  readonly config: ClusterConfigJson;
  /** The log in the notation: `snapshot {} log 0/0[config({1,2}) term(1)]`. */
  readonly log: string;
}
