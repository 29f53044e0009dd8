import { ids, notAnInstance, object, u64 } from "./check.js";
import { warnOfUnknown, warnOnce } from "./warn.js";

const EMPTY: readonly bigint[] = Object.freeze([]);

/** A {@link ClusterConfig} in JSON. */
export interface ClusterConfigJson {
  readonly voters: readonly string[];
  readonly newVoters: readonly string[];
  readonly nonVoters: readonly string[];
}

/**
 * The members of a cluster (§6). Immutable.
 *
 * While `newVoters` is empty, a majority of `voters` decides. While it is not, the configuration is *joint*
 * (C_old,new): elections and commits need a majority of `voters` **and** a majority of `newVoters`.
 *
 * ```ts
 * import { ClusterConfig } from "raftbare";
 *
 * const config = new ClusterConfig({ voters: [1n, 2n, 3n], nonVoters: [4n] });
 * config.contains(4n); // true
 * config.isJointConsensus; // false
 * ```
 */
export class ClusterConfig {
  /** The nodes that elect leaders and acknowledge commits (C_old during a change), ascending. */
  readonly voters: readonly bigint[];
  /** The future voters (C_new), ascending. Empty unless a change is in progress. */
  readonly newVoters: readonly bigint[];
  /** The learners: nodes that receive the log but do not count for a majority, ascending. */
  readonly nonVoters: readonly bigint[];

  /**
   * Creates a configuration of these members, in any order. Without members, the configuration is empty.
   *
   * ```ts
   * new ClusterConfig({ voters: [3n, 1n, 3n] }).voters; // [1n, 3n]
   * ```
   */
  constructor(
    members: {
      readonly voters?: Iterable<bigint>;
      readonly newVoters?: Iterable<bigint>;
      readonly nonVoters?: Iterable<bigint>;
    } = {},
  ) {
    const { voters, newVoters, nonVoters } = object(members, "members");
    if (Symbol.iterator in members) warnOnce("ClusterConfig", "ignores a list: pass `{ voters: [1n, 2n] }`");
    warnOfUnknown("ClusterConfig", members, ["voters", "newVoters", "nonVoters"]);
    this.voters = sorted(voters, "voters");
    this.newVoters = sorted(newVoters, "newVoters");
    this.nonVoters = sorted(nonVoters, "nonVoters");
    Object.freeze(this);
  }

  /** Returns whether the node is a voter, a future voter or a non-voter. */
  contains(id: bigint): boolean {
    u64(id, "id");
    return [this.voters, this.newVoters, this.nonVoters].some((set) => set.includes(id));
  }

  /** Whether this configuration is C_old,new: a change of voters is in progress (§6). */
  get isJointConsensus(): boolean {
    return this.newVoters.length > 0;
  }

  /** All members, ascending, each once. */
  uniqueNodes(): bigint[] {
    return [...sorted([...this.voters, ...this.newVoters, ...this.nonVoters], "members")];
  }

  /**
   * The joint configuration that leads from the current voters to the new voters (§6), for
   * {@link RaftNode.proposeConfig}.
   *
   * A node that is added and removed is removed. A non-voter that is added becomes a voter. A removed voter leaves
   * the cluster. If no voter would remain, the result has the same voters as before.
   *
   * ```ts
   * const position = leader.proposeConfig(leader.config.toJointConsensus([4n], [1n])); // 4 in place of 1
   * ```
   */
  toJointConsensus(addingVoters: Iterable<bigint>, removingVoters: Iterable<bigint> = []): ClusterConfig {
    const removed = new Set(ids(removingVoters, "removingVoters"));
    const wanted = [...this.voters, ...ids(addingVoters, "addingVoters")];
    const newVoters = new Set(wanted.filter((id) => !removed.has(id)));
    const nonVoters = this.nonVoters.filter((id) => !newVoters.has(id));
    return new ClusterConfig({ voters: this.voters, newVoters, nonVoters });
  }

  /** Whether the two have the same members. */
  equals(other: ClusterConfig): boolean {
    return this.toString() === checkConfig(other, "other").toString();
  }

  /**
   * The members as `JSON.stringify` writes them: node IDs are decimal strings.
   *
   * ```ts
   * JSON.stringify(new ClusterConfig({ voters: [1n, 2n] })); // '{"voters":["1","2"],"newVoters":[],"nonVoters":[]}'
   * ```
   */
  toJSON(): ClusterConfigJson {
    const [voters, newVoters, nonVoters] = [this.voters, this.newVoters, this.nonVoters].map((set) => set.map(String));
    return { voters: voters!, newVoters: newVoters!, nonVoters: nonVoters! };
  }

  /** The configuration in the notation: `{1,2,3}->{2,3,4}+{5}`. */
  toString(): string {
    const joint = this.isJointConsensus ? `->{${this.newVoters.join(",")}}` : "";
    const rest = this.nonVoters.length > 0 ? `+{${this.nonVoters.join(",")}}` : "";
    return `{${this.voters.join(",")}}${joint}${rest}`;
  }
}

function sorted(value: unknown, name: string): readonly bigint[] {
  if (value === undefined) return EMPTY;
  const unique = [...new Set(ids(value, name))];
  return Object.freeze(unique.sort((a, b) => (a < b ? -1 : 1)));
}

/** Validates a configuration that a user has passed. */
export function checkConfig(value: unknown, name: string): ClusterConfig {
  if (!(value instanceof ClusterConfig)) throw notAnInstance(value, name, "a ClusterConfig", "encodeConfig");
  return value;
}
