// An erase halts the whole chip, can be slow, and can be torn.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Board } from "../src/board.js";
import { SLOWEST_ERASE, TYPICAL_ERASE } from "../src/flash.js";
import { MS } from "../src/ring.js";
import { Desk, LED, LIGHTS } from "./desk.js";
import { image, LONG } from "./image.js";

/** A healthy cluster, with its leader and one of its followers. */
class BusyDesk extends Desk {
  readonly leading: Board;
  readonly follower: Board;

  constructor(seed: number) {
    super(seed);
    this.waitUntilHealthy();
    this.leading = this.findLeader();
    this.follower = this.board((this.leading.id % 3) + 1);
  }

  /** Writes at the leader until the follower begins an erase. Returns the number of writes. */
  writeUntilErase(): number {
    for (let writes = 1; writes < 200; writes += 1) {
      this.leading.type("toggle");
      const end = this.now + 20 * MS;
      this.until("an erase or the next write", () => this.follower.flashOperation === "erase" || this.now >= end);
      if (this.follower.flashOperation === "erase") return writes;
    }
    assert.fail("the follower never erases");
  }
}

test("a follower has acknowledged a write before it erases", () => {
  const desk = new BusyDesk(101);
  const { follower } = desk;
  let sinceWrite: number[] = [];
  const transmit = follower.onByte;
  follower.onByte = (port, byte, time) => {
    sinceWrite.push(byte);
    transmit(port, byte, time);
  };
  desk.onStep = () => {
    if (follower.flashOperation === "program") sinceWrite = [];
  };
  desk.writeUntilErase();
  // The UART empties its FIFO while the chip is halted.
  desk.run(5);
  // A frame begins and ends with a zero.
  assert.ok(sinceWrite.filter((byte) => byte === 0).length >= 2, `no whole frame: ${sinceWrite}`);
});

/** Returns how many of eight failovers switch off the LED of a surviving board. */
function countDarkFailovers(prepare: (seed: number) => Desk): number {
  let count = 0;
  for (let seed = 1; seed <= 8; seed += 1) {
    const desk = prepare(seed);
    if (desk.ask(desk.board(1), "get") !== "ok on") desk.ask(desk.board(1), "toggle");
    for (const board of desk.boards) assert.equal(desk.ask(board, "get"), "ok on");
    desk.until("all LEDs", () => desk.boards.every((board) => board.isHigh(LED)));
    const leader = desk.findLeader();
    desk.run(50 * seed);
    desk.powerOff(leader);
    let wasDark = false;
    desk.onStep = () => (wasDark ||= desk.boards.some((board) => board !== leader && !board.isHigh(LED)));
    desk.run(2500);
    count += Number(wasDark);
  }
  return count;
}

/** Split votes can make any failover outlast the maximum staleness. */
const MAX_DARK_FAILOVERS = 2;

test("the outputs stay on in a failover after the slowest erase", LONG, (t) => {
  const count = countDarkFailovers((seed) => {
    const desk = new BusyDesk(seed);
    for (const board of desk.boards) board.setEraseModel(SLOWEST_ERASE);
    desk.writeUntilErase();
    desk.run(500);
    return desk;
  });
  t.diagnostic(`${count} dark failovers`);
  assert.ok(count <= MAX_DARK_FAILOVERS);
});

test("the outputs stay on in a failover after a bootstrap with the slowest erases", LONG, (t) => {
  const count = countDarkFailovers((seed) => {
    const desk = new Desk(seed);
    for (const board of desk.boards) board.setEraseModel(SLOWEST_ERASE);
    return desk;
  });
  t.diagnostic(`${count} dark failovers`);
  assert.ok(count <= MAX_DARK_FAILOVERS);
});

test("a press of 30 ms counts if it overlaps the start or the end of an erase", () => {
  // A run is deterministic, so a rehearsal tells when the erase begins.
  const rehearsal = new BusyDesk(102);
  rehearsal.writeUntilErase();
  for (const offset of [-3 * MS, TYPICAL_ERASE.time - 26 * MS]) {
    const desk = new BusyDesk(102);
    const start = rehearsal.now + offset;
    desk.onStep = () => desk.follower.press(desk.now >= start && desk.now < start + 30 * MS);
    const writes = desk.writeUntilErase();
    desk.run(500);
    const expected = writes % 2 === 0 ? "ok on" : "ok off";
    assert.equal(desk.ask(desk.leading, "get"), expected, `the press begins at ${offset / MS} ms`);
  }
});

test("a power cut that leaves zeros in the first erase does not stop the bootstrap", () => {
  const desk = new Desk(103);
  const board = desk.board(2);
  // A new board, on which no other program has left data.
  board.install(image("RAFTBARE_ERASE_UF2"));
  board.install(LIGHTS);
  board.setEraseModel({ ...TYPICAL_ERASE, leavesZeros: true });
  desk.powerOn(board);
  desk.tear(board, "erase");
  desk.powerOn(board);
  desk.assertLights("off");
  desk.button(2).press();
  desk.assertLights("on");
});
