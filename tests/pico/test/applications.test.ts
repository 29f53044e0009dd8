// Applications with state machines of their own, from packages outside of this repository. They need neither a console nor
// `format`.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Board } from "../src/board.js";
import { Cluster } from "../src/cluster.js";
import { image } from "./image.js";
import { play } from "./play.js";

/** The pin with the pump, and the green light of a junction. */
const OUTPUT = 15;

/** Waits until a pump runs, and checks that it is the only one. */
function pumping(cluster: Cluster): Board {
  return cluster.until("a pump", () => {
    const boards = cluster.boards.filter((board) => board.isHigh(OUTPUT));
    assert.ok(boards.length < 2, "two pumps run");
    return boards[0];
  });
}

test("one of three boards runs the pump, and another one takes over", () => {
  const cluster = new Cluster(image("RAFTBARE_PUMP_UF2"), 3, 41);
  const first = pumping(cluster);
  cluster.run(5000);
  assert.equal(pumping(cluster), first, "the pump stays where it is");
  cluster.powerOff(first);
  const second = pumping(cluster);
  assert.notEqual(second, first);
  cluster.powerOn(first);
  cluster.run(8000);
  assert.equal(pumping(cluster), second, "the old owner waits for the lock");
});

test("a board that hangs stops its pump before another board starts one", (t) => {
  const cluster = new Cluster(image("RAFTBARE_PUMP_UF2"), 3, 42);
  // The worst case is a board that was cut off, and hangs just before its state becomes stale.
  for (const isolatedMs of [0, 1100]) {
    const first = pumping(cluster);
    const cables = cluster.cables.filter((cable) =>
      cluster.boards.some((other) => other !== first && cable.connects(first, other)),
    );
    for (const cable of cables) cable.cut(cluster.now);
    cluster.run(isolatedMs);
    assert.ok(first.isHigh(OUTPUT));
    first.hang();
    cluster.until("the pump to stop", () => !first.isHigh(OUTPUT) || pumping(cluster) !== first);
    const stopped = cluster.now;
    assert.deepEqual(first.restarts, ["watchdog"]);
    assert.notEqual(pumping(cluster), first);
    t.diagnostic(`no pump runs for ${((cluster.now - stopped) / 1e9).toFixed(1)} s`);
    for (const cable of cables) cable.repair();
  }
});

test("a board that can send but not receive gives the pump to another one", () => {
  const script = `never two GP15 high
    expect one GP15 high
    cut others to found
    expect found GP15 low within 2 s
    expect one GP15 high within 12 s`;
  play("RAFTBARE_PUMP_UF2", 3, script);
});

test("the word `leader` in a status finds the leader, which the others name", () => {
  const script = `wait 3 s
    type all status
    wait 100 ms
    expect one "leader"
    expect others " follows "`;
  play("RAFTBARE_PUMP_UF2", 3, script);
});

/** Looks at the lights of a junction in each step. Boards 1 and 3 stand at one road, board 2 at the other. */
class Junction {
  /** How often the lights have changed. */
  changes = 0;
  private green = "";

  constructor(readonly cluster: Cluster) {
    cluster.onStep = () => {
      const boards = cluster.boards.filter((board) => board.isHigh(OUTPUT));
      const green = [...new Set(boards.map(({ id }) => (id === 2 ? "one" : "the other")))].join(" and ");
      assert.ok(!green.includes("and"), `green for both roads after ${cluster.now / 1e9} s`);
      if (green !== this.green) this.changes += 1;
      this.green = green;
    };
  }

  /** Switches a board off or on, restarts it, or cuts or repairs a cable. */
  injectFault(): void {
    const { cluster } = this;
    const { boards, cables, random } = cluster;
    const board = cluster.board(1 + random.below(boards.length));
    const cable = cables[random.below(cables.length)];
    if (!board.hasPower) return cluster.powerOn(board);
    switch (random.below(4)) {
      case 0:
        return cluster.powerOff(board);
      case 1:
        cluster.powerOff(board);
        return cluster.powerOn(board);
      case 2:
        return cable?.cut(cluster.now);
      default:
        return cable?.repair();
    }
  }
}

test("a junction never has green for both roads", () => {
  const junction = new Junction(new Cluster(image("RAFTBARE_JUNCTION_UF2"), 3, 43));
  const { cluster } = junction;
  cluster.until("a green light", () => junction.changes > 0);
  for (let round = 0; round < 2; round += 1) {
    for (let fault = 0; fault < 10; fault += 1) {
      cluster.run(1 + cluster.random.below(2500));
      junction.injectFault();
    }
    for (const cable of cluster.cables) cable.repair();
    for (const board of cluster.boards) cluster.powerOn(board);
    const before = junction.changes;
    // Each road has green for five seconds.
    cluster.until("lights that change", () => junction.changes > before + 2);
  }
});

test("a board that hangs with green is reset before the other road gets green", () => {
  const { cluster } = new Junction(new Cluster(image("RAFTBARE_JUNCTION_UF2"), 3, 45));
  const one = cluster.board(1);
  const two = cluster.board(2);
  cluster.until("green at board 2", () => two.isHigh(OUTPUT));
  // Just before the end of the phase.
  cluster.run(5000);
  assert.ok(two.isHigh(OUTPUT));
  two.hang();
  cluster.until("green at board 1", () => one.isHigh(OUTPUT));
  assert.deepEqual(two.restarts, ["watchdog"]);
});

// The program panics at its start if the allocator is wrong about the spare heap.
test("a state that is too large for the default heap fits into a chosen one, and survives a power cycle", () => {
  const cluster = new Cluster(image("RAFTBARE_ROOMY_UF2"), 3, 46);
  const isComplete = (): boolean => cluster.boards.every((board) => board.isHigh(OUTPUT));
  cluster.board(2).press(true, 10);
  cluster.until("the complete state", isComplete);
  cluster.board(2).press(false, 10);
  for (const board of cluster.boards) cluster.powerOff(board);
  for (const board of cluster.boards) cluster.powerOn(board);
  cluster.until("the stored state", isComplete);
});
