import type { Board } from "../board.js";
import type { Cable } from "../cable.js";
import { type Cluster, MS } from "../cluster.js";
import type { Page } from "../uf2.js";
import { Projection } from "./projection.js";
import type { Step } from "./script.js";
import { pinState, type Timeline } from "./timeline.js";

export type Who = number | "all" | "found" | "others";
/** The boards that must meet an expectation. */
export type Some = Who | "any" | "one";

/** Number of unexpected restarts of a board after which the run ends early. */
const RESTARTS = 10;

/** The boards of a run, and the actions of a script. */
export class Desk {
  /** File and line of the command that is running. */
  place: string | undefined;
  private found: Board | undefined;
  /** For each board, the number of lines and of restarts that `expect` has passed. */
  private readonly lines = new Map<Board, number>();
  private readonly restarts = new Map<Board, number>();

  constructor(
    readonly cluster: Cluster,
    private readonly timeline: Timeline,
  ) {
    // A ring of one board would connect the board to itself.
    if (cluster.boards.length === 1) cluster.cables[0]?.cut(0);
    for (const board of cluster.boards) {
      board.onRestart = (restart) => {
        timeline.event(board, `restarts: ${restart === "request" ? "panic, or reset by the firmware" : restart}`);
        if (this.unexpectedRestarts(board) >= RESTARTS) this.checkRestarts(board);
      };
    }
  }

  run(steps: readonly Step[]): void {
    this.play(steps);
    this.place = undefined;
    for (const board of this.cluster.boards) this.checkRestarts(board);
  }

  play(steps: readonly Step[]): void {
    for (const { place, line, act } of steps) {
      this.place = place;
      this.timeline.say(`$ ${line}`);
      act(this);
    }
  }

  boards(some: Some): readonly Board[] {
    const { cluster, found } = this;
    if (typeof some === "number") return [cluster.board(some)];
    return cluster.boards.filter((board) => some !== (board === found ? "others" : "found"));
  }

  cables(one: Who, other: Who): Cable[] {
    const pairs = this.boards(one).flatMap((from) => this.boards(other).map((to) => [from, to] as const));
    const cables = this.cluster.cables.filter((it) => pairs.some(([from, to]) => from !== to && it.connects(from, to)));
    if (cables.length === 0) throw new Error("no cable connects these boards: name neighbours in the ring");
    return cables;
  }

  press(who: Who, pin: number, ms: number): void {
    for (const board of this.boards(who)) board.press(true, pin);
    this.cluster.run(ms);
    for (const board of this.boards(who)) board.press(false, pin);
  }

  kill(who: Who): void {
    for (const board of this.boards(who)) if (board.hasPower) this.cluster.powerOff(board);
    this.forget(who);
  }

  start(who: Who): void {
    for (const board of this.boards(who)) this.cluster.powerOn(board);
  }

  cycle(who: Who): void {
    this.kill(who);
    this.start(who);
  }

  install(who: Who, image: Page[]): void {
    this.kill(who);
    for (const board of this.boards(who)) board.install(image);
    this.start(who);
  }

  swap(who: Who, shelf: string): void {
    this.kill(who);
    for (const board of this.boards(who)) board.swap(shelf);
    this.cluster.witness.forgetHistory();
    this.start(who);
  }

  forget(who: Who = "all"): void {
    for (const board of this.boards(who)) this.lines.set(board, board.lines.length);
  }

  expectPin(some: Some, pin: number, isHigh: boolean, within: number, hold: number): void {
    const state = (board: Board): string => pinState(pin, board.isHigh(pin));
    this.expect(some, (board) => board.isHigh(pin) === isHigh, state, within, hold);
  }

  expectText(some: Some, text: string, within: number): void {
    const next = new Map(this.lines);
    const hasSaid = (board: Board): boolean => {
      let at = next.get(board) ?? 0;
      while (board.lines[at]?.text.includes(text) === false) at += 1;
      next.set(board, at);
      return at < board.lines.length;
    };
    const state = (board: Board): string => (hasSaid(board) ? `printed "${text}"` : `no new line with "${text}"`);
    for (const board of this.expect(some, hasSaid, state, within)) this.lines.set(board, (next.get(board) ?? 0) + 1);
  }

  /** Accounts for one restart of each matching board: the earliest that no `expect` has passed. */
  expectRestart(some: Some, within: number): void {
    const hasRestarted = (board: Board): boolean => this.unexpectedRestarts(board) > 0;
    const state = (board: Board): string => (hasRestarted(board) ? "restarted" : "not restarted");
    for (const board of this.expect(some, hasRestarted, state, within)) {
      this.restarts.set(board, (this.restarts.get(board) ?? 0) + 1);
    }
  }

  expectLife(years: number): void {
    const projections = this.cluster.boards.map(({ id, wear }) => new Projection(id, wear, this.cluster.now));
    projections.sort((one, other) => one.years - other.years);
    this.timeline.print(["", ...(projections[0]?.lines() ?? []), ""].join("\n"));
    for (const projection of projections) projection.require(years);
  }

  /** Waits for a condition that begins `within` milliseconds, and stays for `hold`. Returns the boards that meet it. */
  private expect(
    some: Some,
    meets: (it: Board) => boolean,
    state: (it: Board) => string,
    within: number,
    hold = 0,
  ): Board[] {
    const { cluster } = this;
    const boards = this.boards(some);
    const isSearch = some === "any" || some === "one";
    const [start, deadline] = [cluster.now, cluster.now + within * MS];
    /** For each board that meets the condition, when it will have done so for long enough. */
    const ends = new Map<Board, number>();
    for (;;) {
      const met = boards.filter(meets);
      const isMet = some === "any" || met.length === (some === "one" ? 1 : boards.length);
      for (const board of boards) {
        if (!isMet || !met.includes(board)) ends.delete(board);
        else if (!ends.has(board) && cluster.now <= deadline) ends.set(board, cluster.now + hold * MS);
      }
      const [[first, end] = [undefined, deadline]] = ends;
      if (cluster.now < end) {
        cluster.step(end);
      } else if (first === undefined) {
        const states = boards.map((board) => `board ${board.id} has ${board.hasPower ? state(board) : board.lack}`);
        throw new Error(
          `the expectation fails after ${((cluster.now - start) / 1e9).toFixed(3)} s: ${states.join(", ")}`,
        );
      } else {
        if (isSearch) {
          this.found = first;
          this.timeline.event(first, "is found");
        }
        return met;
      }
    }
  }

  private unexpectedRestarts(board: Board): number {
    return board.restarts.length - (this.restarts.get(board) ?? 0);
  }

  private checkRestarts(board: Board): void {
    const unexpected = this.unexpectedRestarts(board);
    if (unexpected === 0) return;
    const total = board.restarts.length;
    throw new Error(
      `board ${board.id} has restarted ${total === 1 ? "once" : `${total} times`}, and the script has expected ${total - unexpected}: ` +
        `if it should, add \`expect ${board.id} restart\` for each restart`,
    );
  }
}
