// The engine's view of its log and membership, on which `members/` bases its decisions.
import type { ItemReader } from "../base/items.js";

/** The position of a log entry. */
export interface Position {
  readonly term: number;
  readonly index: number;
}

/** A member, according to this node's log. */
export interface MemberView {
  readonly id: number;
  readonly votes: boolean;
  /** The member's match index. Only the leader knows this field and the next two. */
  readonly matchIndex: number;
  readonly hasLostData: boolean;
  /** Whether the member runs an old version, and so keeps the cluster from finalizing a new version. */
  readonly blocksUpgrade: boolean;
}

/** A node's knowledge of its log and its members. */
export interface NodeView {
  readonly id: number;
  /** The cluster ID from a bootstrap with `firstNodes`, or 0. */
  readonly cluster: number;
  readonly last: Position;
  readonly commitIndex: number;
  /** Whether the leader knows that this node has lost log entries which it had acknowledged. */
  readonly hasLostData: boolean;
  readonly members: readonly MemberView[];
  /** Whether a leader lacks entries that this node has committed, so that its log may be their last copy. */
  readonly isSealed: boolean;
}

/** Reads what `wasm/src/service/membership.rs` has written. */
export function readView(reader: ItemReader): NodeView {
  const number = (): number => reader.number();
  const flag = (): boolean => number() === 1;
  const member = (): MemberView => ({
    id: number(),
    votes: flag(),
    matchIndex: number(),
    hasLostData: flag(),
    blocksUpgrade: flag(),
  });
  return {
    id: number(),
    cluster: number(),
    last: { term: number(), index: number() },
    commitIndex: number(),
    hasLostData: flag(),
    members: Array.from({ length: number() }, member),
    isSealed: flag(),
  };
}

/** Returns a positive number if `a` is more up to date than `b`, and 0 if they are equal. */
export function comparePositions(a: Position, b: Position): number {
  return a.term - b.term || a.index - b.index;
}

/** Returns the IDs of the voters. */
export function votersOf({ members }: NodeView): number[] {
  return members.filter(({ votes }) => votes).map(({ id }) => id);
}

/** Returns whether the node with this view votes. */
export function isVoter(view: NodeView): boolean {
  return votersOf(view).includes(view.id);
}
