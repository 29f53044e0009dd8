import type { Board } from "../board.js";
import type { Cable } from "../cable.js";
import type { Ring } from "../ring.js";

/** The boards that a command acts on. */
export type Selector = number | "all" | "found" | "others";
/** The boards that must meet an expectation: all of a selector, at least one board, or exactly one. */
export type Quantifier = Selector | "any" | "one";

/** Resolves the names that a script has for boards. */
export class Selection {
  /** The board that has met the last `expect any` or `expect one`. */
  found: Board | undefined;

  constructor(private readonly cluster: Ring) {}

  /** For `any` and `one`, all boards are candidates. */
  boards(quantifier: Quantifier): readonly Board[] {
    const { boards } = this.cluster;
    if (typeof quantifier === "number") return [this.cluster.board(quantifier)];
    if (quantifier === "found") return boards.filter((board) => board === this.found);
    if (quantifier === "others") return boards.filter((board) => board !== this.found);
    return boards;
  }

  cables(one: Selector, other: Selector): Cable[] {
    const pairs = this.boards(one).flatMap((from) => this.boards(other).map((to) => [from, to] as const));
    const cables = this.cluster.cables.filter((it) => pairs.some(([from, to]) => from !== to && it.connects(from, to)));
    if (cables.length === 0) throw new Error("no cable connects these boards: name neighbours in the ring");
    return cables;
  }
}
