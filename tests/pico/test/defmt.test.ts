// The log of `pico-defmt`, read from the RAM as a debug probe reads it.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Board } from "../src/board.js";
import type { Chip } from "../src/chip.js";
import { Cluster } from "../src/cluster.js";
import { Button } from "./button.js";
import { symbols } from "./elf.js";
import { image, imageFile } from "./image.js";
import { Rtt } from "./rtt.js";

const RTT = new Rtt(imageFile("RAFTBARE_DEFMT_UF2").replace(/uf2$/, "elf"));

/** Restarts a board. The result returns the format strings of all lines that the board has logged since then. */
function attach(cluster: Cluster, board: Board): () => string[] {
  let chip: Chip;
  board.onBoot = (booted) => (chip = booted);
  cluster.powerOff(board);
  cluster.powerOn(board);
  return () => RTT.lines(chip).map(({ format }) => format);
}

test("the log has starts, elections, members and stops, and is silent in between", () => {
  const cluster = new Cluster(image("RAFTBARE_DEFMT_UF2"), 3, 71);
  const one = attach(cluster, cluster.board(1));
  const two = attach(cluster, cluster.board(2));
  cluster.run(1500);
  for (const line of ["node {} starts after {}", "leader of term {}", "members {}"]) {
    assert.ok(one().includes(line), `${one()}`);
  }
  assert.ok(two().includes("follower of {} in term {}"), `${two()}`);

  const before = two().length;
  const button = new Button(cluster, cluster.board(2));
  button.spike();
  button.press(250);
  cluster.run(1600);
  assert.deepEqual(two().slice(before), ["press {}: {}"]);

  cluster.board(3).install(image("RAFTBARE_ERASE_UF2"));
  cluster.board(3).install(image("RAFTBARE_DEFMT_UF2"));
  const three = attach(cluster, cluster.board(3));
  cluster.run(1000);
  assert.deepEqual(three(), ["node {} starts after {}", "stopped: {}"]);
});

test("firmware without the feature has nothing of defmt", () => {
  const plain = symbols(imageFile().replace(/uf2$/, "elf"));
  assert.deepEqual(
    [plain, RTT.symbols].map((all) => all.some(({ name }) => name.includes("defmt"))),
    [false, true],
  );
});
