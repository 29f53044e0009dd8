// `raftbare/service` in simulated time: a new program, one node after the other.
import { Disk, Network, ended, ids, start, stop, until, wait } from "./simulated.mjs";
import assert from "node:assert/strict";
import test from "node:test";

const SNAPSHOT_KEY = -1;
const OUTDATED = { code: "stopped", detail: "outdated" };

/** Lists each command with the version in which it was applied. The empty command only fills the log. */
const plain = (version) => ({
  version,
  initial: [],
  apply: (items, item, context) => (item === "" ? items : [...items, `${item}${context.version}`]),
});
const agreeing = (version, more) => ({
  ...plain(version),
  needsVersion: (item) => (item === "new" ? version : 1),
  ...more,
});

/** Starts three nodes, which end with the test. `load` restarts some of them with another program, and returns the first. */
async function cluster(t, first) {
  const [network, disks, nodes] = [new Network(), ids.map(() => new Disk()), []];
  const load = async (machine, ...which) => {
    for (const id of which) {
      if (nodes[id - 1] !== undefined) await stop([nodes[id - 1]]);
      const stores = { [id - 1]: disks[id - 1].store() };
      [nodes[id - 1]] = (await start({ machine, network, stores, nodes: [id] })).services;
    }
    return nodes[which[0] - 1];
  };
  t.after(() => stop(nodes));
  await load(first, ...ids);
  await ended(nodes[0].write("a"));
  await ended(wait(500));
  return { nodes, disks, network, load };
}

/** Writes enough for a snapshot. */
async function fill(node) {
  await ended(Promise.all(Array.from({ length: 1_001 }, () => node.write(""))));
  await ended(wait(500));
}

for (const [name, old] of [
  ["with", agreeing(2)],
  ["without", plain(2)],
]) {
  test(`a version begins when the last node runs it, after a program ${name} needsVersion`, async (t) => {
    const { nodes, load } = await cluster(t, old);
    const next = agreeing(3, {
      save: (items) => ({ items }),
      load: (saved, version) => (version < 3 ? saved : saved.items),
    });
    await fill(nodes[0]);
    await fill(await load(next, 1, 2));
    await load(next, 1); // From a snapshot of the new program.
    await ended(nodes[0].write("b"));
    assert.deepEqual(await ended(nodes[2].write("c")), ["a2", "b2", "c2"]);
    await assert.rejects(ended(nodes[0].write("new")), { code: "invalid", detail: "needs-version", message: /node 3/ });
    assert.deepEqual(nodes[0].status.problems, ["the new version waits for node 3: open it with the new program"]);
    assert.deepEqual(
      nodes.map(({ status }) => status.version),
      [2, 2, 2],
    );

    await load(next, 3);
    await until(() => nodes.every(({ status }) => status.version === 3));
    await ended(nodes[0].write("new"));
    await ended(nodes[2].write("d"));
    await load(next, ...ids);
    for (const node of nodes) assert.deepEqual(await ended(node.read()), ["a2", "b2", "c2", "new3", "d3"]);
  });
}

test("an old program on a newer store votes and stores, and the new one continues", async (t) => {
  const { nodes, load } = await cluster(t, agreeing(2));
  const old = await load(agreeing(1), 3);
  assert.deepEqual([old.status.isOutdated, old.status.version, old.status.error], [true, undefined, undefined]);
  assert.match(old.status.problems.at(-1), /its state needs version 2/);
  await assert.rejects(old.write("x"), OUTDATED);
  await assert.rejects(old.read(), OUTDATED);
  await stop([nodes[1]]);
  await load(agreeing(2), 1);
  await ended(nodes[0].write("b"));
  await until(() => nodes[0].status.problems.includes("node 3 is outdated: open it with the new program"));
  // Only node 3 has the last command now.
  await stop([nodes[0]]);
  await load(agreeing(2), 3, 2);
  for (const node of nodes.slice(1)) assert.deepEqual(await ended(node.read()), ["a2", "b2"]);
});

test("a node that needs the snapshot of a newer program ends its calls and notifies its page", async (t) => {
  const { nodes, network, load } = await cluster(t, agreeing(1));
  network.cut.add(3);
  await fill(await load(agreeing(2), 1, 2));
  await load(agreeing(2), 1, 2); // They forget the entries before their snapshots.
  const seen = new Set();
  nodes[2].subscribe(() => seen.add(nodes[2].status.isOutdated));
  network.cut.clear();
  await assert.rejects(ended(nodes[2].write("b")), OUTDATED);
  assert.deepEqual([...seen], [false, true]);
});

test("a program without needsVersion stops after an agreement, and only an older one must reload", async (t) => {
  const { load } = await cluster(t, agreeing(2));
  await assert.rejects(load(plain(1), 3), { ...OUTDATED, message: /of version 2, and this program has version 1/ });
  await assert.rejects(
    load(plain(3), 3),
    ({ detail, message }) => detail === undefined && /keep that function/.test(message),
  );
  assert.deepEqual((await load(agreeing(2), 3)).state, ["a2"]);
});

for (const [what, old] of [
  ["command", plain(1)],
  ["the state", agreeing(1)],
]) {
  test(`oldestVersion refuses older data until the version is agreed: ${what}`, async (t) => {
    const { nodes, load } = await cluster(t, old);
    const short = agreeing(2, { oldestVersion: 2 });
    await assert.rejects(load(short, 1), {
      code: "stopped",
      message: new RegExp(`^${what} .*still supports version 1`),
    });
    await load(agreeing(2), ...ids);
    await until(() => nodes.every(({ status }) => status.version === 2));
    await ended(wait(500));
    await load(short, ...ids);
    assert.deepEqual(await ended(nodes[0].write("b")), ["a1", "b2"]);
  });
}

test("a node that has ended between an agreement and its snapshot knows the version when it starts alone", async (t) => {
  t.mock.method(console, "error", () => {});
  const { nodes, disks, load } = await cluster(t, plain(1));
  await load(agreeing(2, { save: () => assert.fail("no power"), load: (items) => items }), 3);
  await load(agreeing(2), 1, 2);
  await until(() => nodes[2].status.role === "stopped");
  await stop(nodes);
  // The last entry is the agreement. Note it as committed, as a node does whose snapshot must wait.
  const { rows } = disks[2];
  rows.set(-2, new Uint8Array(BigUint64Array.of(BigInt(Math.max(...rows.keys()))).buffer));
  assert.equal(rows.has(SNAPSHOT_KEY), false);
  const old = await load(agreeing(1), 3);
  assert.deepEqual([old.status.isOutdated, old.state], [true, ["a1"]]);
  await assert.rejects(old.read(), OUTDATED);
  await load(agreeing(2), 3);
  assert.deepEqual((await load(agreeing(2, { oldestVersion: 2 }), 3)).state, ["a1"]);
});

test("a wrong result of needsVersion reaches only the sender", async (t) => {
  const { nodes } = await cluster(t, agreeing(2, { oldestVersion: 2, needsVersion: (item) => ({ a: 2, b: 3 })[item] }));
  for (const item of ["b", "c"])
    await assert.rejects(nodes[0].write(item), { code: "invalid", message: /from 1 to machine.version/ });
  assert.deepEqual(await ended(nodes[1].read()), ["a2"]);
});
