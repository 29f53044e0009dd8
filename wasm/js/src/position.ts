import { MAX_U64, object, u64 } from "./check.js";

/**
 * Names a log entry by its term and its index.
 *
 * If two logs contain the same position, they are identical up to it (Log Matching, §5.3).
 *
 * ```ts
 * import { LogPosition, Node } from "raftbare";
 *
 * using node = Node.start(1n);
 * const position: LogPosition = node.createCluster([1n]);
 * console.log(position.term, position.index); // 0n 1n
 * ```
 */
export interface LogPosition {
  /** The term of the entry. */
  readonly term: bigint;
  /** The index of the entry; the first one has 1n. */
  readonly index: bigint;
}

/**
 * Constants and functions for values of type {@link LogPosition}.
 *
 * ```ts
 * import { LogPosition } from "raftbare";
 *
 * LogPosition.compare({ term: 3n, index: 4n }, { term: 1n, index: 5n }); // 1: the later term wins
 * ```
 *
 * @namespace
 */
export const LogPosition = Object.freeze({
  /** The position before the first entry: term 0n, index 0n. */
  ZERO: Object.freeze({ term: 0n, index: 0n }) as LogPosition,

  /**
   * Returned by methods whose preconditions do not hold. There is no entry at this position: its index is 0n.
   *
   * Methods return this very object, so `===` works. Like any object, it is truthy. For a copy, use `isInvalid`.
   */
  INVALID: Object.freeze({ term: MAX_U64, index: 0n }) as LogPosition,

  /**
   * Whether this is {@link LogPosition.INVALID}.
   *
   * ```ts
   * LogPosition.isInvalid(node.proposeCommand()); // true wherever the node is not the leader
   * ```
   */
  isInvalid(position: LogPosition): boolean {
    return position.term === MAX_U64 && position.index === 0n;
  },

  /** Returns whether the two are equal. */
  equals(one: LogPosition, other: LogPosition): boolean {
    return one.term === other.term && one.index === other.index;
  },

  /**
   * Compares two logs that end at these positions (§5.4.1): positive if `one` is more up to date, negative if `other`
   * is, and 0 if they are equal. The later term wins, and then the longer log. Suits `Array.prototype.sort`.
   */
  compare(one: LogPosition, other: LogPosition): number {
    const [a, b] = one.term === other.term ? [one.index, other.index] : [one.term, other.term];
    return a < b ? -1 : Number(a > b);
  },
});

/**
 * A position in the notation that the Rust crate, the simulator and all logs use.
 *
 * ```ts
 * formatPosition({ term: 3n, index: 17n }); // "3/17"
 * ```
 */
export function formatPosition(position: LogPosition): string {
  return LogPosition.isInvalid(position) ? "invalid" : `${position.term}/${position.index}`;
}

/** Validates a position that a user has passed. */
export function checkPosition(value: unknown, name: string): LogPosition {
  const { term, index } = object(value, name);
  return { term: u64(term, `${name}.term`), index: u64(index, `${name}.index`) };
}
