// `node pico.mjs EMULATOR IMAGE...`: runs released firmware on three emulated Picos. `cargo xtask released-boards` builds
// the emulator of `tests/pico` and the images. The name of an image says which program it holds.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { basename, join, relative } from "node:path";
import test from "node:test";
import { pathToFileURL } from "node:url";

const [emulator, ...images] = process.argv.slice(2);
const load = (name) => import(pathToFileURL(join(emulator, "dist/src", name)));
const { Cluster } = await load("cluster.js");
const { pages } = await load("uf2.js");

/** The pin of the pump, of the green light of a junction, and of the alarm of a tank. */
const OUTPUT = 15;
/** The pin that measures the level of a tank. */
const SENSOR = 26;

const active = (cluster) => cluster.until("an output", () => cluster.boards.find((board) => board.isHigh(OUTPUT)));

const checks = {
  pico(cluster) {
    cluster.found();
    cluster.put("colour", "green");
    cluster.powerOff(cluster.leader());
    assert.equal(cluster.get("colour"), "green");
  },
  "pico-junction"(cluster) {
    const first = active(cluster);
    cluster.until("a red light", () => !first.isHigh(OUTPUT));
  },
  "pico-pump"(cluster) {
    cluster.powerOff(active(cluster));
    active(cluster);
  },
  "pico-tank"(cluster) {
    const fill = (board, volts) => board.pins.drive(SENSOR, volts);
    const alarms = () => cluster.boards.filter((board) => board.isHigh(OUTPUT)).length;
    for (const board of cluster.boards) fill(board, 3);
    cluster.until("alarms before the first reports", () => alarms() === 3);
    cluster.until("the first reports", () => alarms() === 0);
    fill(cluster.board(2), 0);
    cluster.until("alarms for an empty tank", () => alarms() === 3);
  },
  witness(cluster) {
    const board = cluster.board(1);
    assert.equal(cluster.ask(board, "format yes"), "ok formatted");
    assert.match(cluster.ask(board, "status"), /^ok witness free/);
  },
};

for (const image of images) {
  test(relative(".", image), () => checks[basename(image, ".uf2")](new Cluster(pages(readFileSync(image)), 3, 1)));
}
