import type { ItemReader } from "./items.js";

/** The end of a log. */
export interface Position {
  readonly term: number;
  readonly index: number;
}

/** A member, as the log of this node names it. */
export interface Seat {
  readonly id: number;
  readonly votes: boolean;
  /** The index up to which it has the log. Only the leader knows this, and the next two. */
  readonly matched: number;
  readonly hasLostData: boolean;
  /** A new version waits for it. */
  readonly isOld: boolean;
}

/** A node's knowledge of its log and its members. */
export interface View {
  readonly id: number;
  /** The identity that first nodes have given to their cluster, or 0. */
  readonly cluster: number;
  readonly last: Position;
  readonly committed: number;
  /** The leader knows that this node once had more of the log. */
  readonly hasLostData: boolean;
  readonly seats: readonly Seat[];
}

/** Reads what `wasm/src/service/open.rs` has written. */
export function readView(reader: ItemReader): View {
  const number = (): number => reader.number();
  const flag = (): boolean => number() === 1;
  const seat = (): Seat => ({ id: number(), votes: flag(), matched: number(), hasLostData: flag(), isOld: flag() });
  return {
    id: number(),
    cluster: number(),
    last: { term: number(), index: number() },
    committed: number(),
    hasLostData: flag(),
    seats: Array.from({ length: number() }, seat),
  };
}

/** Returns a positive number if the first log is more up to date, and 0 if they end alike. */
export function compare(a: Position, b: Position): number {
  return a.term - b.term || a.index - b.index;
}

/** Returns the numbers of the members that vote. */
export function votersOf({ seats }: View): number[] {
  return seats.filter(({ votes }) => votes).map(({ id }) => id);
}
