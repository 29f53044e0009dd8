// Clusters that begin with images of the last release. `cargo xtask board-upgrade` builds those, and runs this file.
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

test("a service is upgraded and rolled back under writes", () => {
  const script = `${SWITCH_ON}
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
    start 3
    expect 3 GP15 high
    ${upgrade(3)}
    ${blink(1)}
    type all status
    expect all "* cluster ID"
    expect all "members 1 2 3 healthy"`;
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
