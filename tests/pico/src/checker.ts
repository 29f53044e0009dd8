import { createHash } from "node:crypto";
import type { Board, Line } from "./board.js";

/** Checks Election Safety and State Machine Safety on the console output of all boards, and hashes the run. */
export class Checker {
  /** The leader of each term. */
  private readonly leaders = new Map<number, number>();
  /** The committed entry at each index. */
  private readonly entries = new Map<number, string>();
  private readonly states = new Map<Board, State>();
  private readonly applied = new Map<Board, number>();
  private readonly hash = createHash("sha256");

  /** A byte on a wire. */
  recordByte(board: Board, port: number, byte: number, time: number): void {
    this.hash.update(`${board.id} ${port} ${byte} ${time}\n`);
  }

  /** A line of a console. */
  recordLine(board: Board, { time, text }: Line): void {
    this.hash.update(`${board.id} ${time} ${text}\n`);
    if (/^\* node \d+ (starts|has no store)/.test(text)) this.forget(board);
    const role = /^\* (leader of|candidate in|follower of \d+ in|follower in) term (\d+)$/.exec(text);
    if (role !== null) {
      const isLeader = role[1] === "leader of";
      const term = Number(role[2]);
      this.states.set(board, { isLeader, term, since: time });
      if (isLeader) checkUnique(this.leaders, term, board.id, `leaders of term ${term}`);
    }
    const entry = /^\* \d+\/(\d+) (put|del) .*$/.exec(text);
    if (entry !== null) {
      const index = Number(entry[1]);
      checkUnique(this.entries, index, text, `entries at index ${index}`);
      this.applied.set(board, index);
    }
  }

  /** Forgets the earlier state of a board. */
  forget(board: Board): void {
    this.states.delete(board);
    this.applied.delete(board);
  }

  /** Forgets all leaders and entries, because boards of another cluster have the same terms and indexes. */
  forgetHistory(): void {
    this.leaders.clear();
    this.entries.clear();
  }

  /** The leader of the newest term, and the start of its leadership; undefined if no board has shown that it leads. */
  get leader(): { board: Board; since: number } | undefined {
    const terms = [...this.states.values()].map(({ term }) => term);
    const newest = Math.max(0, ...terms);
    for (const [board, { isLeader, term, since }] of this.states) {
      if (isLeader && term === newest) return { board, since };
    }
    return undefined;
  }

  /** The index of the newest entry that a board has reported as applied. */
  appliedBy(board: Board): number {
    return this.applied.get(board) ?? 0;
  }

  /** The hash of all bytes and lines so far. */
  trace(): string {
    return this.hash.copy().digest("hex");
  }
}

interface State {
  readonly isLeader: boolean;
  readonly term: number;
  readonly since: number;
}

function checkUnique<T>(known: Map<number, T>, key: number, value: T, what: string): void {
  const before = known.get(key) ?? value;
  if (before !== value) throw new Error(`two ${what}: ${before} and ${value}`);
  known.set(key, value);
}
