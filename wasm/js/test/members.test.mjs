// People who come and go, in simulated time: who joins, who votes, and what the status says.
import { World, pass } from "./members.mjs";
import { ended, list, seedNodes, sleep, until } from "./simulated.mjs";
import assert from "node:assert/strict";
import test from "node:test";

const DAY_MS = 24 * 3_600_000;
const all = () => true;

function worldOf(t, options) {
  seedNodes(t, 1);
  return new World(t, options);
}

/** Begins a cluster, and waits until this number of its members vote. */
async function voting(world, voters, ...labels) {
  const devices = await world.begin(...labels);
  await until(() => devices.every((device) => device.labels().length === voters));
  await pass(300);
  return devices;
}

test("without a transport, a cluster begins at once, and takes others when it gets one", async (t) => {
  const world = worldOf(t);
  const ann = await world.device("Ann").open({ transport: undefined });
  assert.deepEqual([ann.status.condition, ann.status.role, ann.status.problems], ["ready", "leader", []]);
  assert.deepEqual(await ended(ann.write("a")), { outcome: "done", state: ["a"] });
  const { id, cluster } = ann.status;
  await ann.open();
  assert.deepEqual([ann.state, ann.status.id, ann.status.cluster, ann.status.role], [["a"], id, cluster, "leader"]);
  const bob = await world.join("Bob");
  assert.deepEqual((await ended(bob.write("b"))).state, ["a", "b"]);
  await bob.open({ transport: undefined });
  assert.deepEqual(bob.status.problems, ["this program has no `transport`, so changes wait until Ann is back"]);
});

test("with a transport, nothing begins until somebody asks, and changes wait", async (t) => {
  const world = worldOf(t);
  const [ann, bob] = [await world.device("Ann").open(), await world.device("Bob").open()];
  const other = await world.device("Other", { name: "chat" }).open();
  await ended(other.member.create());
  const written = bob.write("early");
  await pass(15_000);
  assert.deepEqual(
    [ann.status.condition, bob.status.condition, bob.status.cluster],
    ["no-cluster", "no-cluster", undefined],
  );
  await assert.rejects(ended(bob.member.read()), { code: "timed-out", message: /nobody shares this yet/ });
  await assert.rejects(ended(bob.member.recover()), { code: "invalid", message: /no complete copy/ });
  await ended(Promise.all([ann.member.create(), ann.member.create()]));
  assert.deepEqual((await ended(written)).state, ["early"]);
  await ended(bob.member.create());
  assert.deepEqual([bob.status.cluster, bob.status.seesOtherCluster], [ann.status.cluster, false]);
});

test("admit decides who joins, also slowly, and is asked once", async (t) => {
  const asked = [];
  const admit = async ({ label, ticket }) => {
    asked.push(label);
    if (label === "Bug") throw new Error("no list");
    await new Promise((resolve) => {
      setTimeout(resolve, 4_000);
    });
    return ticket === "secret";
  };
  const world = worldOf(t, { admit });
  const [ann] = await world.begin("Ann");
  await ended(ann.write("private"));
  const eve = await world.device("Eve", { ticket: "guess" }).open();
  eve.write("spam");
  await pass(2_000);
  assert.deepEqual([eve.status.condition, eve.status.problems], ["joining", ["this device waits to be admitted"]]);
  const bob = await world.join("Bob", { ticket: "secret" });
  await world.device("Bug").open();
  await pass(5_000);
  assert.deepEqual([eve.status.condition, eve.state, bob.state], ["refused", [], ["private"]]);
  assert.deepEqual(ann.status.problems, ["a node was refused, because `admit` has failed: Error: no list"]);
  await bob.open();
  await ended(bob.write("again"));
  assert.deepEqual(
    [asked, ann.labels(all)],
    [
      ["Eve", "Bob", "Bug"],
      ["Ann", "Bob"],
    ],
  );
});

test("visitors get no vote, and nothing is sent to those that have gone", async (t) => {
  const world = worldOf(t);
  const [ann, ...visitors] = await world.begin("Ann", "1", "2", "3", "4", "5");
  await ended(Promise.all(visitors.map((visitor) => visitor.write("hello"))));
  await pass(10_000);
  assert.deepEqual(ann.labels(), ["Ann"]);
  for (const visitor of visitors) await visitor.close();
  assert.equal((await ended(ann.write("alone"))).state.length, 6);
  await pass(6_000);
  world.traffic.clear();
  await pass(3_000);
  assert.deepEqual([[...world.traffic.keys()], ann.labels(({ isPresent }) => isPresent)], [[0], ["Ann"]]);
});

test("an odd number of those that stay votes, at most five", async (t) => {
  const world = worldOf(t, { voteAfter: 6_000 });
  const [ann] = await world.begin("0");
  const counts = [];
  for (let joined = 1; joined < 7; joined += 1) {
    await world.join(String(joined));
    await pass(7_000);
    counts.push(ann.labels().length);
  }
  assert.deepEqual(counts, [1, 3, 3, 5, 5, 5]);
  // The leader is among those that leave.
  for (const expected of [5, 5, 3, 3, 1]) {
    await world.open.find(({ status }) => status.role === "leader").close();
    await pass(8_000);
    assert.equal(world.open[0].labels().length, expected);
  }
  assert.equal((await ended(world.open[0].write("still"))).outcome, "done");
});

test("one leaves, a new one comes, another one leaves, and the rest can write", async (t) => {
  const world = worldOf(t, { voteAfter: 6_000 });
  const [ann, bob, dan] = await voting(world, 3, "Ann", "Bob", "Dan");
  await bob.close();
  const cem = await world.join("Cem");
  await ended(cem.write("a"));
  await until(() => cem.labels().join() === "Ann,Cem,Dan");
  await pass(300);
  await ann.close();
  await ended(cem.write("b"));
  assert.deepEqual(await ended(dan.member.read()), ["a", "b"]);
});

test("of two members, one votes, and the other one waits for it", async (t) => {
  const [ann, bob] = await worldOf(t, { voteAfter: 0 }).begin("Ann", "Bob");
  await pass(6_000);
  await ended(ann.member.stop());
  await until(() => bob.status.condition === "no-majority");
  assert.deepEqual(bob.status.problems, ["nobody else answers: changes wait until Ann is back"]);
  const written = bob.write("a");
  await ann.open();
  assert.deepEqual((await ended(written)).state, ["a"]);
});

test("a night in which all are closed makes no visitor a voter", async (t) => {
  const world = worldOf(t);
  const devices = await world.begin("Ann", "1", "2");
  await pass(300);
  await world.close();
  sleep(DAY_MS);
  for (const device of devices) await device.open();
  await pass(6_000);
  assert.deepEqual(devices[0].labels(), ["Ann"]);
});

test("a device whose cluster has gone before it got a copy can begin or join another one", async (t) => {
  const world = worldOf(t);
  const [ann] = await world.begin("Ann");
  // Only notes arrive.
  const carry = t.mock.method(world, "carry", (from, to, packet) => {
    if (packet[25] !== 16) World.prototype.carry.call(world, from, to, packet);
  });
  const [bob, cem] = [await world.device("Bob").open(), await world.device("Cem").open()];
  await until(() => bob.status.cluster !== undefined && cem.status.cluster !== undefined);
  await ann.close();
  carry.mock.restore();
  await until(() => bob.status.condition === "no-cluster");
  await ended(bob.member.create());
  assert.deepEqual((await ended(cem.write("a"))).state, ["a"]);
});

test("a full cluster refuses, until members are away", async (t) => {
  const world = worldOf(t);
  const [ann] = await world.begin("Ann");
  for (let id = 1n; id < 200n; id += 1n) {
    const head = Buffer.from(BigUint64Array.of(BigInt(ann.status.id), id, 0n).buffer);
    ann.receive(Uint8Array.of(0x72, ...head, 18, ...Buffer.from('["list",{"type":"ask"}]')));
  }
  await until(() => ann.status.peers.length === 200);
  // Those 199 have no devices.
  world.carry = (from, to, packet) => (to === 0 || to >= 200) && World.prototype.carry.call(world, from, to, packet);
  const bob = await world.device("Bob").open();
  await until(() => bob.status.condition === "refused");
  assert.match(bob.status.problems.join(), /the group is full/);
  await ended(bob.write("a"));
  await pass(300);
  assert.equal(ann.status.peers.length, 200);
});

test("voters names those that vote, also after one has lost its data", async (t) => {
  const world = worldOf(t, { voters: ["s1", "s2", "s3"], voteAfter: 0 });
  const [ann, s1, s2, s3] = await world.begin("Ann", "s1", "s2", "s3");
  await until(() => s1.labels().join() === "s1,s2,s3" && ann.labels(all).length === 4);
  await s3.close();
  await pass(8_000);
  assert.deepEqual([s2.labels(), s2.status.problems], [["s1", "s2", "s3"], ["s3 is away"]]);
  s3.clear();
  await s3.open();
  await until(() => s1.status.peers.some(({ id, votes }) => id === s3.status.id && votes) && s1.labels().length === 3);
  await pass(300);
  await s1.close();
  assert.equal((await ended(ann.write("item"))).outcome, "done");
});

test("a device that has lost its data joins again, and its old number is forgotten", async (t) => {
  const world = worldOf(t, { voteAfter: 0 });
  const [ann, bob, cem] = await voting(world, 3, "Ann", "Bob", "Cem");
  await ended(cem.write("a"));
  const { id } = cem.status;
  await cem.close();
  cem.clear();
  await cem.open();
  assert.deepEqual((await ended(cem.write("b"))).state, ["a", "b"]);
  assert.notEqual(cem.status.id, id);
  await pass(8_000);
  assert.deepEqual([bob.labels(), bob.labels(all).length], [["Ann", "Bob", "Cem"], 4]);
  // The time counts although nobody runs, and whoever leads then.
  for (const [days, members] of [
    [6, 4],
    [2, 3],
  ]) {
    await world.close();
    sleep(days * DAY_MS);
    for (const device of [bob, cem, ann]) await device.open();
    await pass(4_000);
    assert.equal(ann.labels(all).length, members);
  }
});

test("a device whose store went back joins again under a new number", async (t) => {
  const world = worldOf(t, { voteAfter: 0 });
  const [ann, bob] = await voting(world, 3, "Ann", "Bob", "Cem");
  const [older, { id }] = [new Map(bob.disk.rows), bob.status];
  await ended(bob.write("a"));
  await pass(500);
  await bob.close();
  bob.disk.rows = older;
  await bob.open();
  assert.deepEqual((await ended(bob.write("b"))).state, ["a", "b"]);
  assert.notEqual(bob.status.id, id);
  await until(() => ann.status.peers.every((peer) => peer.id !== id));
});

/** Returns three voters. Only the first has the item "only here", because the second was rolled back. */
async function withLastCopy(t) {
  const devices = await voting(worldOf(t, { voteAfter: 0 }), 3, "Ann", "Bob", "Cem");
  const kept = devices.find(({ status }) => status.role === "leader");
  const [rolledBack, absent] = devices.filter((device) => device !== kept);
  await absent.close();
  const older = new Map(rolledBack.disk.rows);
  await ended(kept.write("only here"));
  kept.side = 1;
  await rolledBack.close();
  rolledBack.disk.rows = older;
  await Promise.all([rolledBack.open(), absent.open()]);
  await ended(absent.write("later"));
  kept.side = 0;
  await until(() => kept.status.condition === "last-copy");
  return [kept, rolledBack, absent];
}

test("a member with the last copy counts as away until it gives the copy up with join()", async (t) => {
  const [kept, other] = await withLastCopy(t);
  await until(() => other.status.peers.some(({ id, isPresent }) => id === kept.status.id && !isPresent));
  assert.deepEqual(kept.state, ["only here"]);
  await ended(kept.member.join());
  assert.deepEqual((await ended(kept.write("again"))).state, ["later", "again"]);
});

test("a member with the last copy follows no recovered cluster, and can be recovered itself", async (t) => {
  const [kept, ...others] = await withLastCopy(t);
  const survivor = others.find(({ status }) => status.role === "follower");
  await others.find((device) => device !== survivor).close();
  await until(() => survivor.status.condition === "no-majority");
  await ended(survivor.member.recover());
  await pass(10_000);
  assert.deepEqual(kept.state, ["only here"]);
  await ended(kept.member.recover());
  assert.deepEqual((await ended(kept.write("next"))).state, ["only here", "next"]);
});

test("a member that was forgotten must be admitted again", async (t) => {
  let isWelcome = true;
  const world = worldOf(t, { forgetAfter: 2_000, admit: () => isWelcome });
  const [ann, bob] = await world.begin("Ann", "Bob");
  bob.side = 1;
  await until(() => ann.labels(all).length === 1);
  const written = bob.write("late");
  [isWelcome, bob.side] = [false, 0];
  await until(() => bob.status.condition === "refused");
  isWelcome = true;
  await pass(30_000);
  assert.deepEqual(ann.state, []);
  assert.deepEqual((await ended(written)).state, ["late"]);
});

test("a new version does not wait for a copy that is away", async (t) => {
  const world = worldOf(t, { machine: { ...list, needsVersion: () => 1 } });
  const [ann, bob] = await world.begin("Ann", "Bob");
  await bob.close();
  await ann.open({ machine: { ...list, version: 2, needsVersion: () => 1 } });
  await until(() => ann.status.version === 2);
  await bob.open();
  await until(() => bob.status.isOutdated);
  await assert.rejects(bob.member.write("old", { writer: 9, serial: 1 }), { detail: "outdated" });
});

test("the status says who is missing", async (t) => {
  const world = worldOf(t, { voteAfter: 0 });
  const [ann, bob, cem, dan] = await voting(world, 3, "Ann", "Bob", "Cem", "Dan");
  assert.deepEqual([dan.labels(), dan.status.problems], [["Ann", "Bob", "Cem"], []]);
  await ann.close();
  await bob.close();
  await pass(5_000);
  assert.equal(dan.status.condition, "no-majority");
  assert.match(
    dan.status.problems.join(),
    /^too few members are there: changes wait until (Ann or Bob|Bob or Ann) is back$/,
  );
  cem.report({ code: "no-network", message: "this device has no network" });
  await pass(1);
  assert.deepEqual([cem.status.condition, cem.status.problems], ["offline", ["this device has no network"]]);
});

test("two clusters that meet never mix, say so, and one can join the other", async (t) => {
  const world = worldOf(t, { admit: ({ label }) => label !== "Eve" });
  const alone = async (label) => {
    const device = await world.device(label).open({ transport: undefined });
    await ended(device.write(label));
    return device;
  };
  const ann = await (await alone("Ann")).open();
  await assert.rejects(ended(ann.member.join()), { code: "timed-out" });
  const bob = await (await alone("Bob")).open();
  await pass(5_000);
  assert.deepEqual([ann.state, bob.state, ann.status.seesOtherCluster], [["Ann"], ["Bob"], true]);
  assert.match(bob.status.problems.join(), /another group.*Keep a copy/);
  await ended(bob.member.join());
  assert.deepEqual(await ended(bob.member.read()), ["Ann"]);
  await until(() => !ann.status.seesOtherCluster);
  const eve = await (await alone("Eve")).open();
  await assert.rejects(ended(eve.member.join()), { code: "invalid", message: /does not admit/ });
  assert.deepEqual([eve.state, eve.status.condition], [["Eve"], "ready"]);
});

test("recover goes on without a majority, and the lost members cannot come between", async (t) => {
  const world = worldOf(t, { voteAfter: 0 });
  const [ann, bob, cem, dan] = await voting(world, 3, "Ann", "Bob", "Cem", "Dan");
  await ended(ann.write("a"));
  await pass(300);
  await assert.rejects(ended(dan.member.recover()), { code: "invalid", message: /nothing to recover/ });
  [ann.side, bob.side] = [1, 1];
  await until(() => dan.status.condition === "no-majority");
  const waiting = [dan.write("b"), cem.write("c")];
  await ended(dan.member.recover());
  await ended(Promise.all(waiting));
  assert.deepEqual([cem.state, cem.status.cluster], [["a", "b", "c"], dan.status.cluster]);
  await ended(ann.write("apart"));
  // The old cluster still lists Dan, and gets into a later term.
  await until(() => bob.labels().join() === "Ann");
  while (ann.status.term <= dan.status.term) await ann.open();
  const { term } = dan.status;
  [ann.side, bob.side] = [0, 0];
  await pass(5_000);
  assert.deepEqual(
    [dan.status.role, dan.status.term, ann.labels(({ isPresent }) => isPresent)],
    ["leader", term, ["Ann", "Bob"]],
  );
  assert.deepEqual(
    [bob.state, dan.state],
    [
      ["a", "apart"],
      ["a", "b", "c"],
    ],
  );
  assert.ok(world.devices.every(({ status }) => status.seesOtherCluster));
  // Not even without a leader does it give up a change that the other cluster lacks.
  await ann.close();
  await pass(10_000);
  assert.deepEqual(bob.state, ["a", "apart"]);
});

test("a crash at any moment of recover leaves the old cluster or the new one", async (t) => {
  for (let crashMs = 1; crashMs <= 5; crashMs += 1) {
    const world = worldOf(t);
    const [ann, bob] = await world.begin("Ann", "Bob");
    await ended(bob.write("a"));
    await ann.close();
    await until(() => bob.status.condition === "no-majority");
    const { cluster } = bob.status;
    bob.member.recover().catch(() => {});
    await pass(crashMs);
    await bob.open();
    assert.equal(bob.status.role === "leader", bob.status.cluster !== cluster);
    if (bob.status.cluster === cluster) await ended(bob.member.recover());
    assert.deepEqual((await ended(bob.write("b"))).state, ["a", "b"]);
    await world.close();
  }
});
