// Clusters that begin with images of 0.1.6. `cargo xtask board-upgrade` builds those, and runs this file.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Cluster } from "../src/cluster.js";
import { image, imageFile } from "./image.js";
import { play } from "./play.js";

const OLD = "RAFTBARE_OLD_LIGHTS_UF2";
const upgrade = (id: number): string => `install ${id} "${imageFile("RAFTBARE_LIGHTS_UF2")}"`;
const rollBack = (id: number): string => `install ${id} "${imageFile(OLD)}"`;

/** Two writes at a board, while the lights are on. A lost or repeated write inverts all later expectations. */
const blink = (id: number): string => `press ${id} GP14
  expect ${id} GP15 low
  wait 2 s
  expect ${id} GP15 low for 100 ms
  press ${id} GP14
  expect ${id} GP15 high
  wait 400 ms`;

const SWITCH_ON = `wait 1 s
  press 1 GP14
  expect all GP15 high
  wait 400 ms`;

test("a service is upgraded under writes, and then refuses a store without an ID under either firmware", () => {
  const script = `repeat 3
      cycle all
      wait 2 s
    end
    swap all bench
    ${SWITCH_ON}
    ${upgrade(1)}
    ${blink(2)}
    ${rollBack(1)}
    expect 1 GP15 high
    ${upgrade(1)}
    ${blink(3)}
    ${upgrade(2)}
    ${blink(1)}
    kill 3
    ${blink(2)}
    type 1 status
    expect 1 "no cluster ID yet"
    start 3
    expect 3 GP15 high
    ${upgrade(3)}
    ${blink(1)}
    type all status
    expect all "* cluster ID"
    expect all "members 1 2 3 healthy"

    swap 2 bench
    expect 1 "node 2 belongs to another cluster"
    ${upgrade(2)}
    expect 2 "node 1 belongs to another cluster"
    expect 1 GP15 high for 100 ms
    expect 2 GP15 low for 100 ms

    swap 2 bench
    ${rollBack(2)}
    expect 2 "flash the image that made it"
    ${upgrade(2)}
    expect all GP15 high`;
  play(OLD, 3, script);
});

test("a board that has died under 0.1.6 is replaced once both survivors are upgraded", () => {
  const script = `${SWITCH_ON}
    swap 2 drawer
    ${upgrade(2)}
    ${upgrade(1)}
    expect 1 GP15 high
    type 1 replace 2
    expect 1 "error another member is off, or runs raftbare 0.1.6"
    ${upgrade(3)}
    type 1 replace 2
    expect 1 "ok node 2 is replaced"
    kill 3
    ${blink(2)}`;
  play(OLD, 3, script);
});

test("the settings firmware is upgraded under writes", () => {
  const cluster = new Cluster(image("RAFTBARE_OLD_UF2"), 3, 1);
  cluster.found();
  const keys: string[] = [];
  const write = (): void => {
    const key = `key${keys.length}`;
    cluster.put(key, key);
    keys.push(key);
  };
  for (const board of cluster.boards) {
    cluster.powerOff(board);
    write();
    board.install(image());
    cluster.powerOn(board);
    for (let count = 0; count < 6; count += 1) write();
  }
  cluster.run(1000);
  for (const board of cluster.boards) cluster.ask(board, "peers");
  cluster.expect("* cluster ID");
  for (const key of keys) assert.equal(cluster.get(key), key);
});
