import { MS, type Ring } from "../ring.js";
import type { Page } from "../uf2.js";
import { Expectations } from "./expectations.js";
import { Selection, type Selector } from "./selection.js";
import type { Timeline } from "./timeline.js";

/** A parsed line of a script. */
export interface Step {
  /** File and line number. */
  readonly location: string;
  readonly line: string;
  readonly action: (runner: ScriptRunner) => void;
}

/** A board with this many unexpected restarts counts as in a boot loop, which ends the run early. */
const MAX_UNEXPECTED_RESTARTS = 10;

/** How long the end of a script waits for a board to read its console. Firmware without a console never does. */
const INPUT_TIMEOUT_MS = 5000;

/** Executes the steps of a script. */
export class ScriptRunner {
  /** File and line of the command that is running. */
  location: string | undefined;
  readonly selection: Selection;
  readonly expectations: Expectations;
  /** The time of the last `type`. */
  private typedAt: number | undefined;

  constructor(
    readonly cluster: Ring,
    private readonly timeline: Timeline,
  ) {
    this.selection = new Selection(cluster);
    this.expectations = new Expectations(cluster, timeline, this.selection);
    // A ring of one board would connect the board to itself.
    if (cluster.boards.length === 1) cluster.cables[0]?.cut(0);
    for (const board of cluster.boards) {
      board.onRestart = (restart) => {
        timeline.restart(board, restart === "request" ? "panic, or reset by the firmware" : restart);
        if (this.expectations.unexpectedRestarts(board) >= MAX_UNEXPECTED_RESTARTS)
          this.expectations.checkRestarts(board);
      };
    }
  }

  run(steps: readonly Step[]): void {
    this.play(steps);
    this.location = undefined;
    for (const board of this.cluster.boards) this.expectations.checkRestarts(board);
    if (this.typedAt === this.cluster.now) this.deliverInput();
  }

  private deliverInput(): void {
    const { cluster } = this;
    const end = cluster.now + INPUT_TIMEOUT_MS * MS;
    const behind = () => cluster.boards.filter((board) => board.hasUnreadInput);
    while (behind().length > 0 && cluster.now < end) cluster.step(end);
    for (const board of behind()) this.timeline.event(board, "has not read its console");
  }

  play(steps: readonly Step[]): void {
    for (const { location, line, action } of steps) {
      this.location = location;
      this.timeline.log(`$ ${line}`);
      action(this);
    }
  }

  type(selector: Selector, line: string): void {
    for (const board of this.selection.boards(selector)) board.type(line);
    this.typedAt = this.cluster.now;
  }

  press(selector: Selector, pin: number, ms: number): void {
    for (const board of this.selection.boards(selector)) board.press(true, pin);
    this.cluster.run(ms);
    for (const board of this.selection.boards(selector)) board.press(false, pin);
  }

  kill(selector: Selector): void {
    for (const board of this.selection.boards(selector)) if (board.hasPower) this.cluster.powerOff(board);
    this.expectations.skipLines(selector);
  }

  start(selector: Selector): void {
    for (const board of this.selection.boards(selector)) this.cluster.powerOn(board);
  }

  cycle(selector: Selector): void {
    this.kill(selector);
    this.start(selector);
  }

  install(selector: Selector, image: Page[]): void {
    this.kill(selector);
    for (const board of this.selection.boards(selector)) board.install(image);
    this.start(selector);
  }

  swap(selector: Selector, shelf: string): void {
    this.kill(selector);
    for (const board of this.selection.boards(selector)) board.swap(shelf);
    this.cluster.checker.forgetHistory();
    this.start(selector);
  }
}
