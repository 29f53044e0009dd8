// Members in simulated time, with seeds: people come and go, the network splits, data is deleted, pages load again.
import { World, pass } from "./members.mjs";
import { ended, randomFrom, seedNodes, sleep, until } from "./simulated.mjs";
import { seedsUpTo } from "./random.mjs";
import assert from "node:assert/strict";
import test from "node:test";

const SEEDS = process.env.RAFTBARE_LONG === undefined ? 2 : 20;
const STEPS = 120;

/** Collects what must never happen: two histories of one cluster, or two leaders of one term. */
function watch(world) {
  const [histories, leaders, faults] = [new Map(), new Map(), new Set()];
  world.watch = ({ member }) => {
    if (member === undefined) return;
    const {
      state,
      status: { cluster, role, term, id },
    } = member;
    const known = histories.get(cluster) ?? [];
    if (state.some((item, at) => at < known.length && item !== known[at])) faults.add(`two histories of ${cluster}`);
    if (state.length > known.length) histories.set(cluster, state);
    if (role !== "leader") return;
    const key = `${cluster}, term ${term}`;
    if ((leaders.get(key) ?? id) !== id) faults.add(`two leaders of ${key}`);
    leaders.set(key, id);
  };
  return faults;
}

/** Whether the cluster keeps a majority if this device loses its data. */
function canSpare(world, device, deleted) {
  const leader = world.open.toSorted((a, b) => b.status.term - a.status.term)[0];
  const voters = leader.status.peers.filter(({ votes }) => votes);
  return leader.status.role === "leader" && leader !== device && voters.every(({ id }) => !deleted.has(id));
}

/** Lets anything happen. With `isReckless`, also a majority gets lost, and people recover and join when they like. */
async function live(world, random, isReckless) {
  const deleted = new Set();
  let item = 0;
  for (let step = 0; step < STEPS; step += 1) {
    const device = world.devices[random(world.devices.length)];
    const dice = random(100);
    if (device.member === undefined) {
      await device.open();
    } else if (dice < 50) {
      for (let count = random(10) === 0 ? 150 : 1 + random(3); count > 0; count -= 1) device.write(++item);
    } else if (dice < 58) {
      // The page loads again between a command and its answer.
      device.write(++item);
      await pass(random(15));
      await device.open();
    } else if (dice < 68) {
      if (dice < 61) await ended(device.member.stop());
      await device.close();
    } else if (dice < 74) {
      for (const each of world.devices) each.side = random(2);
    } else if (dice < 86) {
      for (const each of world.devices) each.side = 0;
    } else if (dice < 89) {
      if (world.devices.length < 7) await world.device(`device ${world.devices.length}`).open();
    } else if (dice < 91) {
      sleep(3 * 24 * 3_600_000);
    } else if (dice < 95) {
      if (isReckless || canSpare(world, device, deleted)) {
        deleted.add(device.status.id);
        await device.close();
        device.clear();
      }
    } else if (isReckless) {
      device.member[dice < 99 ? "recover" : "join"]().catch(() => {});
    }
    await pass(random(8) === 0 ? random(7_000) : random(200));
  }
  world.random = undefined;
  for (const device of world.devices) {
    device.side = 0;
    if (device.member === undefined) await device.open();
  }
}

/** Lets all devices join the first one. */
async function unite([first, ...others]) {
  await pass(12_000);
  if (first.status.condition !== "ready") await ended(first.member.recover().catch(() => first.member.create()));
  while (others.some(({ status }) => status.cluster !== first.status.cluster)) {
    const strangers = others.filter(({ status }) => status.cluster !== first.status.cluster);
    for (const device of strangers) device.side = 1;
    strangers[0].side = 0;
    await ended(strangers[0].member.join());
  }
  for (const device of others) device.side = 0;
}

for (const isReckless of [false, true]) {
  for (const seed of seedsUpTo(SEEDS)) {
    const name = isReckless
      ? "clusters that are recovered at any time never mix"
      : "nothing confirmed is lost or doubled";
    test(`${name}, seed ${seed}`, async (t) => {
      seedNodes(t, seed);
      const random = randomFrom(seed * 7_919);
      const world = new World(t, { voteAfter: 2_000 }, random);
      const faults = watch(world);
      const devices = await world.begin("Ann", "Bob", "Cem");
      await live(world, random, isReckless);
      if (isReckless) await unite(world.devices);
      await until(() => world.devices.every(({ pending }) => pending.length === 0));
      const { state } = await ended(devices[0].write("last"));
      await until(() => world.devices.every((device) => device.state.length === state.length));

      assert.deepEqual([...faults], []);
      assert.equal(new Set(state).size, state.length, "an item is there twice");
      for (const device of world.devices) {
        assert.deepEqual([device.state, device.status.cluster], [state, devices[0].status.cluster]);
        const done = new Set(device.done);
        if (!isReckless)
          assert.deepEqual(
            state.filter((item) => done.has(item)),
            device.done,
            "lost, or in another order",
          );
      }
      assert.ok(isReckless || state.length > 40, `${state.length}`);
    });
  }
}
