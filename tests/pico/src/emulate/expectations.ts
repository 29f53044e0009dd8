import type { Board } from "../board.js";
import { MS, type Ring } from "../ring.js";
import { Projection } from "./projection.js";
import type { Quantifier, Selection, Selector } from "./selection.js";
import { pinState, type Timeline } from "./timeline.js";

/** Checks the `expect` lines of a script. Each console line and each restart can meet only one of them. */
export class Expectations {
  private readonly consumedLines = new Map<Board, number>();
  private readonly consumedRestarts = new Map<Board, number>();

  /** The pins that only one board may have high. */
  private readonly exclusivePins = new Set<number>();

  constructor(
    private readonly cluster: Ring,
    private readonly timeline: Timeline,
    private readonly selection: Selection,
  ) {}

  /** From now on, fails after each step of time in which two boards have this pin high. A step has at most 20 µs of activity. */
  neverTwo(pin: number): void {
    if (this.exclusivePins.has(pin)) return;
    this.exclusivePins.add(pin);
    const { cluster } = this;
    const { onStep } = cluster;
    const check = (): void => {
      const ids = cluster.boards.filter((board) => board.isHigh(pin)).map(({ id }) => String(id));
      if (ids.length < 2) return;
      const boards = new Intl.ListFormat("en").format(ids);
      throw new Error(
        `\`never two\` fails at ${(cluster.now / 1e9).toFixed(3)} s: boards ${boards} have ${pinState(pin, true)}`,
      );
    };
    cluster.onStep = () => {
      onStep();
      check();
    };
    check();
  }

  /** Consumes all console output so far. */
  skipLines(selector: Selector): void {
    for (const board of this.selection.boards(selector)) this.consumedLines.set(board, board.lines.length);
  }

  pin(quantifier: Quantifier, pin: number, isHigh: boolean, within: number, hold: number): void {
    const describe = (board: Board): string => pinState(pin, board.isHigh(pin));
    this.waitFor(quantifier, (board) => board.isHigh(pin) === isHigh, describe, within, hold);
  }

  text(quantifier: Quantifier, text: string, within: number): void {
    // The search continues where it has stopped, because it runs after each step of time.
    const next = new Map(this.consumedLines);
    const hasPrinted = (board: Board): boolean => {
      let at = next.get(board) ?? 0;
      while (board.lines[at]?.text.includes(text) === false) at += 1;
      next.set(board, at);
      return at < board.lines.length;
    };
    const describe = (board: Board): string => (hasPrinted(board) ? `printed "${text}"` : `no new line with "${text}"`);
    const boards = this.waitFor(quantifier, hasPrinted, describe, within);
    for (const board of boards) this.consumedLines.set(board, (next.get(board) ?? 0) + 1);
  }

  /** Accounts for one restart of each matching board: the earliest that no `expect` has consumed. */
  restart(quantifier: Quantifier, within: number): void {
    const hasRestarted = (board: Board): boolean => this.unexpectedRestarts(board) > 0;
    const describe = (board: Board): string => (hasRestarted(board) ? "restarted" : "not restarted");
    for (const board of this.waitFor(quantifier, hasRestarted, describe, within)) {
      this.consumedRestarts.set(board, (this.consumedRestarts.get(board) ?? 0) + 1);
    }
  }

  flashLifetime(years: number): void {
    const projections = this.cluster.boards.map(({ id, wear }) => new Projection(id, wear, this.cluster.now));
    projections.sort((one, other) => one.years - other.years);
    this.timeline.print(["", ...(projections[0]?.lines() ?? []), ""].join("\n"));
    for (const projection of projections) projection.require(years);
  }

  /** Waits for a condition that begins `within` milliseconds, and stays for `hold`. Returns the boards that meet it. */
  private waitFor(
    quantifier: Quantifier,
    meets: (board: Board) => boolean,
    describe: (board: Board) => string,
    within: number,
    hold = 0,
  ): Board[] {
    const { cluster } = this;
    const boards = this.selection.boards(quantifier);
    const isSearch = quantifier === "any" || quantifier === "one";
    const start = cluster.now;
    const deadline = cluster.now + within * MS;
    /** For each board that meets the condition, when it will have done so for long enough. */
    const ends = new Map<Board, number>();
    for (;;) {
      const met = boards.filter(meets);
      const required = quantifier === "one" ? 1 : boards.length;
      const isMet = quantifier === "any" || met.length === required;
      for (const board of boards) {
        if (!isMet || !met.includes(board)) ends.delete(board);
        else if (!ends.has(board) && cluster.now <= deadline) ends.set(board, cluster.now + hold * MS);
      }
      // A map keeps the order of insertion, so its first board has met the condition for the longest time.
      const [first] = ends.keys();
      const [end = deadline] = ends.values();
      if (cluster.now < end) {
        cluster.step(end);
      } else if (first === undefined) {
        const states = boards.map(
          (board) => `board ${board.id} has ${board.hasPower ? describe(board) : board.downReason}`,
        );
        throw new Error(
          `the expectation fails after ${((cluster.now - start) / 1e9).toFixed(3)} s: ${states.join(", ")}`,
        );
      } else {
        if (isSearch) {
          this.selection.found = first;
          this.timeline.event(first, "is found");
        }
        return met;
      }
    }
  }

  unexpectedRestarts(board: Board): number {
    return board.restarts.length - (this.consumedRestarts.get(board) ?? 0);
  }

  /** Fails if a board has restarted more often than the script has expected. */
  checkRestarts(board: Board): void {
    const unexpected = this.unexpectedRestarts(board);
    if (unexpected === 0) return;
    const total = board.restarts.length;
    throw new Error(
      `board ${board.id} has restarted ${total === 1 ? "once" : `${total} times`}, and the script has expected ${total - unexpected}: ` +
        `if it should, add \`expect ${board.id} restart\` for each restart`,
    );
  }
}
