// The applications that only `cargo xtask test --long` runs.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Chip } from "../src/chip.js";
import { Cluster } from "../src/cluster.js";
import { emulate } from "../src/emulate/command.js";
import { SUPPLY } from "../src/pins.js";
import { assertDeclaresItsEnd } from "./binary-info.js";
import { image, imageFile } from "./image.js";
import { Rtt } from "./rtt.js";

const LONG = { skip: process.env.RAFTBARE_LONG === undefined && "slow: set RAFTBARE_LONG=1" };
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

test("uart has binary info, and logs its role, a missing board and a failed write", LONG, () => {
  assertDeclaresItsEnd(image("RAFTBARE_UART_UF2"));
  const rtt = new Rtt(imageFile("RAFTBARE_UART_UF2").replace(/\.uf2$/, ""));
  const cluster = new Cluster(image("RAFTBARE_UART_UF2"), 3, 45);
  const board = cluster.board(1);
  const chips: Chip[] = [];
  board.onBoot = (chip) => chips.push(chip);
  cluster.powerOff(board);
  cluster.powerOn(board);
  cluster.run(2000);
  for (const id of [2, 3]) cluster.powerOff(cluster.board(id));
  board.press(true);
  cluster.run(11_000);
  const lines = chips.flatMap((chip) => rtt.lines(chip).map(({ format }) => format));
  for (const line of ["leader of term {}", "this node {}", "link {}: {}", "the press may not count: {}"]) {
    assert.ok(lines.includes(line), `${lines}`);
  }
});
