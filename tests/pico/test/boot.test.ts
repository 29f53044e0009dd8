// Boots from a long log, and after faults.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { Cluster } from "../src/cluster.js";
import { emulate } from "../src/emulate/command.js";
import { FLASH_LENGTH, FLASH_START } from "../src/flash.js";
import { image, imageFile } from "./image.js";
import { STORE } from "./released.js";

const OUTPUT = 15;

test("boards boot from the stores that 0.1.4 ran out of heap with, and keep all data", () => {
  const cluster = new Cluster(image(), 3, 51);
  for (const board of cluster.boards) {
    // The firmware of 0.1.4 wrote these: `put keyN valueM` for M from 0 to 69, where N is M modulo 28.
    board.writeFlash(STORE, gunzipSync(readFileSync(`test/stores/long-log-${board.id}.bin.gz`)));
    cluster.powerOn(board);
  }
  for (let write = 70 - 28; write < 70; write += 1) assert.equal(cluster.get(`key${write % 28}`), `value${write}`);
  cluster.put("key0", "new");
});

test("a HardFault resets the board at once, and the console reports it", () => {
  const cluster = new Cluster(image("RAFTBARE_PUMP_UF2"), 3, 52);
  const board = cluster.until("a pump", () => cluster.boards.find((it) => it.isHigh(OUTPUT)));
  const address = board.fault();
  cluster.run(1);
  assert.deepEqual([board.restarts, board.isHigh(OUTPUT)], [["request"], false]);
  cluster.expect(`* restarted after hardfault:0x${address?.toString(16).padStart(8, "0")}`, [board]);
  cluster.until("the board to rejoin", () => {
    cluster.run(500);
    return cluster.ask(board, "status").startsWith("ok follower ");
  });
});

test("a service reports panics and stack overflows of the application's tasks", () => {
  const options = { program: imageFile("RAFTBARE_FAULTY_UF2"), script: "scripts/crashes.txt", boards: 3, seed: 1 };
  assert.equal(emulate(options, { ...console, log() {} }), 0);
});

test("a program's own HardFault handler replaces the default", () => {
  const cluster = new Cluster(image("RAFTBARE_HANDLER_UF2"), 1, 53);
  const board = cluster.board(1);
  cluster.run(100);
  board.fault();
  cluster.run(1);
  assert.deepEqual([board.restarts, board.isHigh(OUTPUT)], [[], true]);
});

for (const [name, variable] of [
  ["the settings firmware", "RAFTBARE_UF2"],
  ["a service", "RAFTBARE_PUMP_UF2"],
  ["a witness", "RAFTBARE_WITNESS_UF2"],
]) {
  test(`${name} that fails at each boot reports that at its USB console`, () => {
    const cluster = new Cluster(image(variable), 1, 54);
    const board = cluster.board(1);
    let hasReadStore = false;
    board.onBoot = ({ rp }) => {
      hasReadStore = false;
      for (const method of ["readUint8", "readUint32"] as const) {
        const read = rp[method].bind(rp);
        rp[method] = (address) => {
          hasReadStore ||= address >= FLASH_START + STORE && address < FLASH_START + FLASH_LENGTH;
          return read(address);
        };
      }
    };
    cluster.onStep = () => {
      if (hasReadStore) board.fault();
      hasReadStore = false;
    };
    cluster.powerOff(board);
    cluster.powerOn(board);
    for (const restarts of [1, 2]) {
      cluster.until("a restart", () => board.restarts.length === restarts);
      cluster.expect("* restarted after hardfault");
      // A computer needs a second or two to open the port.
      cluster.run(2000);
      assert.match(cluster.ask(board, "status"), /^ok /);
      assert.equal(board.restarts.length, restarts);
    }
  });
}
