// The projection of a flash's wear, for workloads whose rate is known.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Projection } from "../src/emulate/projection.js";
import { PAGE, SECTOR } from "../src/flash.js";
import { Wear } from "../src/wear.js";

function erase(wear: Wear, second: number, sector: number, count = 1): void {
  wear.record({ kind: "erase", start: sector * SECTOR, after: new Uint8Array(count * SECTOR), end: 0 }, second * 1e9);
}

/** Formats a ring, then writes a page each second, in two halves. */
function ring(size: number, seconds: number, erases: "late" | "ahead" | "never"): Wear {
  const wear = new Wear();
  erase(wear, 0, 0, size);
  for (let second = 0; second < seconds; second += 1) {
    const start = (second * PAGE) % (size * SECTOR);
    const page = Buffer.alloc(PAGE);
    if (start % SECTOR === 0) {
      if (erases !== "never") erase(wear, second, (start / SECTOR + Number(erases === "ahead")) % size);
      page.write("raftbare\x02");
      page.writeUInt16LE(size, 10);
    }
    for (const after of [Buffer.from(page).fill(0xff, PAGE / 2), page]) {
      wear.record({ kind: "program", start, after, end: 0 }, second * 1e9);
    }
  }
  return wear;
}

test("a ring wears by the bytes that it takes, whenever it erases", () => {
  for (const [sectors, erases] of [
    [130, "late"],
    [130, "ahead"],
    [130, "never"],
    [3, "late"],
    [3, "ahead"],
  ] as const) {
    assert.deepEqual(ring(sectors, 110, erases).areas, [{ location: "ring", sectors, erases: 6.25 }], erases);
  }
  // An erase in 16 s: 130 * 100,000 * 16 s are 6.59 years.
  const projection = new Projection(1, ring(130, 110, "late"), 110e9);
  assert.match(projection.lines().join("\n"), /ring of 130 +6\.25 +#{20} +15,200 +6\.59 years\n.* 5\.68 years\.$/);
  projection.require(5);
  assert.throws(() => projection.require(6.5), /too little was counted/);
  assert.throws(() => projection.require(10), /projected to last 6\.59 years, not 10 years/);
});

test("a sector beside the ring wears alone", () => {
  const wear = ring(130, 110, "late");
  for (let count = 0; count < 4; count += 1) erase(wear, 109, 130);
  assert.throws(() => new Projection(1, wear, 110e9).require(1), /projected to last 28\.9 days/);
});

test("a short count proves nothing", () => {
  for (const [wear, seconds, text] of [
    [ring(130, 5, "late"), 5, /nothing counted/],
    [ring(130, 12, "late"), 12, /the rate is rough/],
    [new Wear(), 60, /no write in 60 s/],
  ] as const) {
    const projection = new Projection(1, wear, seconds * 1e9);
    assert.match(projection.lines().join("\n"), text);
    assert.throws(() => projection.require(1), /too little was counted/);
  }
});
