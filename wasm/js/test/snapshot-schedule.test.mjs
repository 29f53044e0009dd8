// When a member of a cluster takes a snapshot.
import { Disk, ended, startMember, stop, wait, work } from "./simulated.mjs";
import assert from "node:assert/strict";
import test from "node:test";

const SNAPSHOT_KEY = -1;

/** Returns the number of commands between the second and the third snapshot of a member, rounded up to hundreds. */
async function commandsPerSnapshot({ stateBytes, applyMs = 0 }) {
  const disk = new Disk();
  const apply = (state) => {
    work(applyMs);
    return { ...state, count: state.count + 1 };
  };
  const machine = { initial: { filler: "x".repeat(stateBytes), count: 0 }, apply };
  const service = await startMember({ machine, store: disk.store() });
  const counts = [];
  for (let last = disk.rows.get(SNAPSHOT_KEY); counts.length < 3; last = disk.rows.get(SNAPSHOT_KEY)) {
    await ended(Promise.all(Array.from({ length: 100 }, () => service.write(0))));
    await ended(wait(10));
    if (disk.rows.get(SNAPSHOT_KEY) !== last) counts.push(service.state.count);
  }
  await stop([service]);
  return counts[2] - counts[1];
}

test("with a small state, a snapshot waits for 1,000 commands", async () => {
  assert.equal(await commandsPerSnapshot({ stateBytes: 10 }), 1_000);
});

test("with a large state, a snapshot waits until the log is as large", async () => {
  // With its header and its place in memory, a short command counts as about 120 bytes.
  const commands = await commandsPerSnapshot({ stateBytes: 450_000 });
  assert.ok(commands > 3_200 && commands < 4_200, `${commands} commands`);
});

test("if `apply` is slow, a snapshot keeps the replay short, but waits for 1,000 commands", async () => {
  assert.equal(await commandsPerSnapshot({ stateBytes: 300_000, applyMs: 2 }), 1_000);
});

test("with a very large state, a snapshot waits for 5,000 entries at most", async () => {
  assert.equal(await commandsPerSnapshot({ stateBytes: 2_000_000 }), 5_000);
});
