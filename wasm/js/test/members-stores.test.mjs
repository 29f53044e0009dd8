// A member and its store, in simulated time: commands that are repeated, data of `firstNodes`, and tabs that were frozen.
import { World, pass } from "./members.mjs";
import { Disk, ended, ids, list, seedNodes, sleep, start, stop, until, wait } from "./simulated.mjs";
import assert from "node:assert/strict";
import test from "node:test";
import { ServiceError } from "raftbare/service";

function worldOf(t, options) {
  seedNodes(t, 2);
  return new World(t, options);
}

test("what was written offline comes once and in order, also after a reload, unless it is taken back", async (t) => {
  const [ann, bob] = await worldOf(t).begin("Ann", "Bob");
  bob.side = 1;
  bob.write("a");
  await pass(3_000);
  assert.equal(bob.withdrawLast(), false);
  bob.write("b");
  const regretted = bob.write("mistake");
  assert.deepEqual([bob.withdrawLast(), await regretted], [true, { outcome: "withdrawn" }]);
  bob.write("c");
  await pass(30_000);
  await bob.open();
  assert.deepEqual([bob.pending, bob.withdrawLast()], [["a", "b", "c"], false]);
  bob.side = 0;
  await until(() => bob.pending.length === 0);
  assert.deepEqual(
    [ann.state, bob.done],
    [
      ["a", "b", "c"],
      ["a", "b", "c"],
    ],
  );
});

test("a command whose answer was lost is known again, after a snapshot and in a copy that has joined since", async (t) => {
  const world = worldOf(t, { machine: { initial: 0, apply: (sum, add) => sum + add } });
  const [ann, bob] = await world.begin("Ann", "Bob");
  const stamp = { writer: 77, serial: 2e15 };
  bob.member.write(1_000_000, stamp).catch(() => {});
  await until(() => ann.state > 0);
  await bob.close();
  const sums = await ended(Promise.all(Array.from({ length: 1_200 }, () => ann.write(1))));
  assert.ok(sums.every(({ state }, at) => state === 1_000_001 + at));
  await pass(1_000);
  await ann.open();
  assert.ok(ann.disk.rows.has(-1), "there is no snapshot");
  for (const device of [await bob.open(), await world.device("Cem").open()]) {
    assert.equal((await ended(device.member.write(1_000_000, { ...stamp, isRepeat: true }))).outcome, "done");
    assert.equal(await ended(device.member.read()), 1_001_200);
  }
});

test("a command that overtakes a lost one waits for it", async (t) => {
  const world = worldOf(t, { machine: { initial: [], apply: (items, text) => [...items, text[0]] } });
  const [ann, bob] = await world.begin("Ann", "Bob");
  let lost = 0;
  world.carry = (from, to, packet) => {
    if (lost === 0 && packet.length > 40_000) lost += 1;
    else World.prototype.carry.call(world, from, to, packet);
  };
  // Each needs a packet of its own.
  await ended(Promise.all([..."abc"].map((letter) => bob.write(letter.repeat(40_000)))));
  assert.deepEqual([ann.state, lost], [["a", "b", "c"], 1]);
});

test("a command that cannot be sent is refused, and holds up no other", async (t) => {
  const apply = (items, item, { version }) => [...items, `${item.trim()} ${version}`];
  const ann = await worldOf(t)
    .device("Ann", { machine: { initial: [], apply, version: 2 } })
    .open({ transport: undefined });
  const commands = [5, new Date(0), "x".repeat(2 ** 20), "x".repeat(2 ** 20 - 6), "a"];
  const ends = await ended(Promise.all(commands.map((command) => ann.write(command))));
  assert.deepEqual(
    ends.map(({ outcome, error }) => error?.code ?? outcome),
    ["invalid", "invalid", "invalid", "invalid", "done"],
  );
  const { outcome, error } = await ann.member.write(5, { writer: 9, serial: 1, isRepeat: true });
  assert.deepEqual([outcome, error.detail], ["unknown", "unknown"]);
  const { state } = await ended(ann.member.write("old", { writer: 9, serial: 2, isRepeat: true, version: 1 }));
  assert.deepEqual(state, ["a 2", "old 1"]);
});

/** Returns the disks of three nodes with `firstNodes`. That of node 1 lacks the last item. */
async function formerDisks() {
  const disks = ids.map(() => new Disk());
  const { services } = await start({ stores: disks.map((disk) => disk.store()) });
  await ended(services[0].write("a"));
  await pass(1_000);
  await stop([services[0]]);
  await ended(services[1].write("b"));
  await stop(services.slice(1));
  return disks;
}

test("a page that changes to `name` has the newest data of its tabs, once", async (t) => {
  const world = worldOf(t);
  const disks = await formerDisks();
  const before = disks.map(({ rows }) => new Map(rows));
  const formerStores = [...disks, new Disk()].map((disk) => disk.store());
  for (const options of [{ transport: undefined }, {}]) {
    const ann = await world.device("Ann", { formerStores, ...options }).open();
    assert.deepEqual([ann.state, ann.status.condition, ann.labels().length], [["a", "b"], "ready", 1]);
    await ended(ann.write("c"));
    assert.deepEqual((await ann.open()).state, ["a", "b", "c"]);
    await ann.close();
    await assert.rejects(start({ nodes: [1], stores: [ann.disk.store()] }), /a program that starts with `name`/);
  }
  assert.deepEqual(
    disks.map(({ rows }) => rows),
    before,
  );
});

test("machines that change to `name` stay one cluster, which takes new members", async (t) => {
  const world = worldOf(t);
  const devices = (await formerDisks()).map((disk, at) => Object.assign(world.device(`node ${at + 1}`), { disk }));
  await devices[0].open();
  await pass(4_000);
  assert.deepEqual([devices[0].state, devices[0].status.condition], [["a"], "no-majority"]);
  for (const device of devices.slice(1)) await device.open();
  const cem = await world.join("Cem");
  assert.deepEqual((await ended(cem.write("c"))).state, ["a", "b", "c"]);
  await until(() => cem.labels().join() === "node 1,node 2,node 3");
  assert.deepEqual(
    devices.map(({ status }) => status.id),
    ids,
  );
});

test("after a pause, nothing is sent or answered until the store is known to be the own", async (t) => {
  let isStolen = false;
  const stolen = new ServiceError("stopped", "another tab has the store");
  const fence = async () => {
    await wait(300);
    if (isStolen) throw stolen;
  };
  const world = worldOf(t, { fence });
  const [ann] = await world.begin("Ann");
  sleep(5_000);
  assert.equal((await ended(ann.write("a"))).outcome, "done");
  isStolen = true;
  sleep(5_000);
  world.traffic.clear();
  const bob = await world.device("Bob", { fence: undefined }).open();
  await assert.rejects(ended(ann.member.read()), { code: "stopped", message: /another tab has the store/ });
  await pass(2_000);
  assert.deepEqual(
    [ann.status.error, ann.status.condition, world.traffic.has(bob.status.id)],
    [stolen, "stopped", false],
  );

  // A read asks without a pause, too.
  isStolen = false;
  await ann.open();
  isStolen = true;
  await assert.rejects(ended(ann.member.read()), stolen);
});

test("a store that fails stops the member and is closed, whenever that happens", async (t) => {
  const world = worldOf(t);
  await world.begin("Ann");
  for (let good = 0; good < 8; good += 1) {
    const store = new Disk().store();
    let [writes, closes] = [0, 0];
    const write = (changes) => (++writes > good ? Promise.reject(new Error("disk full")) : store.write(changes));
    const bob = world.device("Bob");
    const error = await bob
      .open({
        store: {
          ...store,
          write,
          close: async () => {
            closes += 1;
          },
        },
      })
      .then(
        async () => {
          while ((await ended(bob.write("item"))) !== undefined);
          return bob.status.error;
        },
        (thrown) => thrown,
      );
    await pass(10);
    assert.match(error.message, /disk full/);
    assert.deepEqual([closes, bob.receive], [1, undefined]);
  }
});

test("a damaged store says what to do, and other packets are ignored", async (t) => {
  const world = worldOf(t, { machine: list });
  const [ann, bob] = await world.begin("Ann", "Bob");
  const head = [0x72, ...new Array(8).fill(0), 5, ...new Array(15).fill(0), 18];
  const notes = [
    "",
    "null",
    '["list"]',
    '["list",{"type":"people","people":[null]}]',
    '["list",{"type":"lead","origin":null}]',
  ];
  for (const packet of [[], [0x72], ...notes.map((note) => [...head, ...Buffer.from(note)])])
    ann.receive(Uint8Array.from(packet));
  assert.equal((await ended(bob.write("item"))).outcome, "done");
  await bob.close();
  bob.disk.rows.set(1, new Uint8Array(3));
  await assert.rejects(bob.open(), { code: "stopped", message: /cannot be read\. Keep this store.*move it aside/ });
  bob.disk.rows.set(-4, Buffer.from("["));
  await assert.rejects(bob.open(), { code: "stopped", message: /cannot be read\. Keep this store.*move it aside/ });
  bob.disk.rows.set(-4, Buffer.from("[2]"));
  await assert.rejects(bob.open(), { detail: "outdated" });
});
