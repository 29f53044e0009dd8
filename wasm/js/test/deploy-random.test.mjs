// Four members lose power and packets, in simulated time, while new code comes out. `RAFTBARE_SEEDS` sets more runs.
import { World, pass } from "./members.mjs";
import { ended, randomFrom, seedNodes, until } from "./simulated.mjs";
import assert from "node:assert/strict";
import test from "node:test";
import { Rejection } from "raftbare/service";

const SEEDS = Number(process.env.RAFTBARE_SEEDS ?? 2);

/** Each build has other rules, without a new `version`. An item shows the build that has applied it. */
function machineOf(build, isMutable) {
  return {
    initial: [],
    ...(isMutable && { save: (items) => items, load: (items) => items }),
    apply(items, item) {
      if ((item + build) % 7 === 0) throw new Rejection("no");
      const next = isMutable ? items : [...items];
      next.push([item, build]);
      return next;
    },
  };
}

/** Each member gets the newest build at its next start. One that is refused goes back to its previous build. */
async function deploy(t, seed, stepsWithNewBuild) {
  seedNodes(t, seed);
  const random = randomFrom(seed * 31);
  const world = new World(t, { voteAfter: 2_000, machine: machineOf(0, seed % 2 === 0) }, random);
  const devices = await world.begin("Ann", "Bob", "Cem", "Dan");
  await pass(8_000);
  const [outcomes, builds] = [new Map(), new Map(devices.map((device) => [device, [0]]))];
  const counts = { refusals: 0, stops: 0 };
  let [items, newest] = [0, 0];
  const open = async (device) => {
    counts.stops += Number(device.member?.status.role === "stopped");
    for (const build of [newest, ...builds.get(device)]) {
      try {
        await device.open({ machine: machineOf(build, seed % 2 === 0) });
        return builds.get(device).unshift(build);
      } catch (error) {
        assert.match(error.message, /would change confirmed/);
        counts.refusals += 1;
      }
    }
    assert.fail("each earlier build is refused too");
  };
  const write = async (device) => {
    const item = ++items;
    const written = await device.write(item);
    if (written) outcomes.set(item, written.state?.find(([other]) => other === item)?.[1] ?? written.outcome);
  };
  for (let step = 0; step < 100; step += 1) {
    if (stepsWithNewBuild.includes(step)) newest += 1;
    const [device, dice] = [devices[random(4)], random(100)];
    if (device.member === undefined || device.status.role === "stopped" || dice < 15) await open(device);
    else if (dice < 65) for (let left = random(8) === 0 ? 120 : 1 + random(3); left > 0; left -= 1) void write(device);
    else if (dice < 72) await device.close();
    else if (dice < 78) for (const each of devices) await each.close();
    else for (const each of devices) each.side = dice < 84 ? random(2) : 0;
    await pass(random(5) === 0 ? random(4_000) : random(40));
  }
  world.random = undefined;
  for (const device of devices) await open(Object.assign(device, { side: 0 }));
  await pass(15_000);
  for (const device of devices) if (device.status.role === "stopped") await open(device);
  await until(() => devices.every(({ pending }) => pending.length === 0));
  await pass(5_000);
  const states = await ended(Promise.all(devices.map(({ member }) => member.read())));
  assert.equal(new Set(states.map(String)).size, 1, "the members have different states");
  const [final, confirmed] = [new Map(states[0]), [...outcomes].filter(([, outcome]) => outcome !== "unknown")];
  const changed = confirmed.filter(([item, outcome]) => (final.get(item) ?? "refused") !== outcome).length;
  await world.close();
  return { ...counts, confirmed: confirmed.length, changed, unknown: outcomes.size - confirmed.length };
}

async function total(t, stepsWithNewBuild) {
  const sums = { refusals: 0, stops: 0, confirmed: 0, changed: 0, unknown: 0 };
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    for (const [name, count] of Object.entries(await deploy(t, seed, stepsWithNewBuild))) sums[name] += count;
  }
  t.diagnostic(JSON.stringify(sums));
  assert.ok(sums.confirmed > 100 * SEEDS);
  return sums;
}

test("unchanged code is never refused, and changes no result", async (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  const { confirmed: _, ...faults } = await total(t, []);
  assert.deepEqual([faults, warn.mock.callCount()], [{ refusals: 0, stops: 0, changed: 0, unknown: 0 }, 0]);
});

test("new rules without a new version change no confirmed result of these runs", async (t) => {
  t.mock.method(console, "warn", () => {});
  const { changed, refusals } = await total(t, [25, 65]);
  assert.ok(refusals > 0);
  assert.equal(changed, 0);
});
