// The applications that only `cargo xtask test --long` runs.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Cluster } from "../src/cluster.js";
import { emulate } from "../src/emulate/command.js";
import { SUPPLY } from "../src/pins.js";
import { image, imageFile, LONG } from "./image.js";

const SENSOR = 26;
const ALARM = 15;

test("a low tank raises the alarm at all boards; small and quick changes are not written", LONG, () => {
  const cluster = new Cluster(image("RAFTBARE_TANK_UF2"), 3, 44);
  const fill = (id: number, percent: number): void => cluster.board(id).pins.drive(SENSOR, (SUPPLY * percent) / 100);
  const alarms = (): number => cluster.boards.filter((board) => board.isHigh(ALARM)).length;

  for (const { id } of cluster.boards) fill(id, 21);
  cluster.until("alarms before the first reports", () => alarms() === 3);
  cluster.until("the first reports", () => alarms() === 0);

  fill(2, 18);
  cluster.run(12_000);
  assert.equal(alarms(), 0, "the change is below the threshold");

  fill(2, 15);
  cluster.run(1500);
  assert.equal(alarms(), 3);

  fill(2, 90);
  cluster.run(8000);
  assert.equal(alarms(), 3, "the board pauses after a write");
  cluster.run(3000);
  assert.equal(alarms(), 0);
});

test("a full flash, a full heap and panics make no board enter a boot loop", LONG, () => {
  const options = { program: imageFile("RAFTBARE_FAULTY_UF2"), script: "scripts/faulty.txt", boards: 3, seed: 1 };
  assert.equal(emulate(options, console), 0);
});

test("with a panic handler that ignores the location, a board releases its outputs and recovers", LONG, () => {
  const options = { program: imageFile("RAFTBARE_SMALL_UF2"), script: "scripts/small.txt", boards: 3, seed: 1 };
  assert.equal(emulate(options, console), 0);
});
