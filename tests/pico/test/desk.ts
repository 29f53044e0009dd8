// Three boards that run the tutorial's `lights`.
import assert from "node:assert/strict";
import type { Board } from "../src/board.js";
import { Cluster } from "../src/cluster.js";
import { Button } from "./button.js";
import { image } from "./image.js";

export const LIGHTS = image("RAFTBARE_LIGHTS_UF2");
export const LED = 15;

export class Desk extends Cluster {
  constructor(seed: number) {
    super(LIGHTS, 3, seed);
  }

  button(id: number): Button {
    return new Button(this, this.board(id));
  }

  waitUntilHealthy(): void {
    this.until("a healthy cluster", () => {
      this.run(500);
      return this.boards.every((board) => this.ask(board, "status").endsWith("members 1 2 3 healthy"));
    });
  }

  findLeader(): Board {
    const leader = this.boards.find((board) => this.ask(board, "status").startsWith("ok leader"));
    assert.ok(leader);
    return leader;
  }

  assertLights(state: "on" | "off"): void {
    this.waitUntilHealthy();
    assert.equal(this.ask(this.board(1), "get"), `ok ${state}`);
    this.until(`all LEDs ${state}`, () => this.boards.every((board) => board.isHigh(LED) === (state === "on")));
  }

  /** Interrupts the power five times within a second. */
  flicker(boards: readonly Board[]): void {
    for (let cut = 0; cut < 5; cut += 1) {
      this.run(this.random.below(180));
      for (const board of boards) this.powerOff(board);
      this.run(this.random.below(20));
      for (const board of boards) this.powerOn(board);
    }
  }
}
