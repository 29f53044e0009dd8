// A push button whose contact bounces.
import assert from "node:assert/strict";
import type { Board } from "../src/board.js";
import type { Ring } from "../src/ring.js";

/** The milliseconds between the edges of a contact that closes or opens. Each list has an even length. */
const TYPICAL = [0.3, 0.3, 1, 0.5];
/** Bounces for a quarter of a second, so that no fixed pause is enough. */
const WORN = [0.05, 0.05, 2, 5, 30, 1, 40, 10, 3, 35, 20, 20, 40, 0.3, 40, 4];

export class Button {
  constructor(
    private readonly ring: Ring,
    private readonly board: Board,
    private readonly pin = 14,
  ) {}

  /** Presses the button for this long, releases it, and pauses as a finger does. */
  press(ms = 100, bounces = TYPICAL): void {
    this.move(true, bounces);
    this.ring.run(ms);
    this.move(false, bounces);
    this.ring.run(150);
  }

  move(isPressed: boolean, bounces = TYPICAL): void {
    bounces.forEach((ms, edge) => {
      this.board.press(edge % 2 === 0 ? isPressed : !isPressed, this.pin);
      this.ring.run(ms);
    });
    this.board.press(isPressed, this.pin);
  }

  /** Pulls the pin low for moments, as the edges on a neighbouring wire do. */
  spike(): void {
    for (const ms of [50e-6, 0.02, 0.5]) this.press(ms, []);
  }

  /** Checks that each kind of press raises the number of `commands` by one, and that no spike does. */
  assertOneCommandPerPress(commands: () => number): void {
    const atStart = commands();
    this.spike();
    assert.equal(commands() - atStart, 0, "commands for spikes");
    for (const bounces of [TYPICAL, WORN]) {
      for (const ms of [250, 1000, 20]) {
        const before = commands();
        this.press(ms, bounces);
        assert.equal(commands() - before, 1, `commands for a press of ${ms} ms, with the bounces ${bounces}`);
      }
    }
  }
}
