// Members of the last release beside today's. See `bundle.mjs`.
import { asMap, ids, list, priced, rolling, scenario, until, wait } from "../deployments.mjs";
import assert from "node:assert/strict";
import { Rejection, Service } from "raftbare/service";
import * as released from "./released-service.mjs";

const OLD = { Class: released.Service };

function reject() {
  throw new Rejection("no");
}

for (const [name, machine] of Object.entries({
  "a change before a rejection": {
    ...asMap,
    initial: new Map([["n", 0]]),
    apply: (map, n) => map.set("n", map.get("n") + 1) && (n === 2 ? reject() : map),
  },
  "a rejecting exception": { initial: [], rejectOnError: true, apply: (items, n) => [...items, n === 2 ? n.a.b : n] },
  "a lossy `save`": {
    initial: { n: 0 },
    apply: ({ n }, note) => ({ n: n + 1, note }),
    save: ({ n }) => ({ n }),
    load: (it) => it,
  },
  "a state that cannot be saved": { ...asMap, initial: new Map(), apply: (map, n) => map.set(n, new Date(n)) },
  bytes: {
    initial: Uint8Array.of(),
    apply: (all, n) => Uint8Array.of(...all, 250 + n),
    save: (all) => all,
    load: (all) => all,
  },
})) {
  for (const kind of ["standalone service", "server"]) {
    scenario(`the store of a ${kind} with ${name} opens with the same state, twice`, async (site) => {
      const start = (options) =>
        kind === "server" ? site.member("server", machine, options) : site.standalone(machine, options);
      const old = await start(OLD);
      await old.create();
      for (const n of [1, 2, 3]) await Promise.allSettled([old.write(n)]);
      await old.stop();
      for (let round = 0; round < 2; round += 1) {
        const service = await start();
        await wait(50);
        assert.deepEqual(await service.read(), old.state);
        await service.stop();
      }
    });
  }
}

scenario("a fix after the upgrade changes nothing, even without a write between", async (site) => {
  await (await site.server(priced(2), [1], OLD)).stop();
  await (await site.member("server", priced(2))).stop();
  assert.deepEqual(await (await site.member("server", priced(3))).read(), [2]);
});

scenario("a store with a name returns to the release, and comes back", async (site) => {
  await (await site.server(priced(2), [1, 2])).stop();
  const old = await site.member("server", priced(2), OLD);
  await old.write(3);
  assert.deepEqual(old.pending, []);
  await old.stop();
  assert.deepEqual((await site.member("server", priced(2))).state, [2, 4, 6]);
});

scenario("static nodes return to the release", async (site) => {
  const three = await site.three(list, ["a"]);
  for (const id of ids) await three.restart(id, list, OLD);
  assert.deepEqual(await three.at(1).write("b"), ["a", "b"]);
});

scenario("members with rejections go forth, back and forth under writes", async (site) => {
  const machine = { initial: [], apply: (all, n) => (n % 5 === 4 ? reject() : [...all, n]) };
  const voters = ["server", "b", "c"];
  const members = [await site.server(machine, [], { ...OLD, voters })];
  for (const label of voters.slice(1)) members.push(await site.member(label, machine, { ...OLD, voters }));
  await until(() => members[0].status.members.length === 3);
  let written = 0;
  for (const Class of [Service, released.Service, Service]) {
    for (const [at, label] of voters.entries()) {
      await members[at].stop();
      members[at] = await site.member(label, machine, { Class, voters });
      for (const member of members) await Promise.allSettled([member.write(written++)]);
      await wait(300);
    }
  }
  const expected = [...Array(written).keys()].filter((n) => n % 5 !== 4);
  assert.deepEqual([await members[1].read(), site.warnings], [expected, []]);
});

scenario("an open page of the release goes on after the upgrade of its server, and after a reload", async (site) => {
  const [server, page] = [await site.server(list, [], OLD), await site.page(list, OLD)];
  await page.write("a");
  await server.stop();
  const pending = page.write("b");
  await (await site.member("server", list)).write("c");
  await pending;
  await page.stop();
  assert.deepEqual((await (await site.member("page", list)).write("d")).toSorted(), [..."abcd"]);
});

scenario("an exception after a race at today's node stops no node of the release", async (site) => {
  const machine = { ...rolling, version: 2, initial: [1], apply: (all) => (all[0].toFixed() ? [] : all) };
  const three = await site.three(machine, [], OLD);
  await three.restart(1, machine);
  await three.at(1).read();
  const raced = [three.at(2).write(0), three.at(1).write(0)];
  const outcomes = (await Promise.allSettled(raced)).map(({ reason }) => reason?.detail);
  assert.deepEqual(
    [outcomes, await three.states()],
    [
      [undefined, "rejected"],
      [[], [], []],
    ],
  );
});

for (const [name, stamp] of Object.entries({
  "random IDs": () => crypto.randomUUID(),
  days: () => new Date(Date.now()).toDateString(),
})) {
  scenario(
    `servers whose \`apply\` has made ${name} under the release keep starting, with the state that they had`,
    async (site, t) => {
      const machine = { initial: [], apply: (items, text) => [...items, { text, stamp: stamp() }] };
      const three = await site.three({ ...machine, rejectOnError: false }, ["a"], OLD);
      await three.roll(machine);
      await wait(1_000);
      const before = await three.states();
      const tomorrow = Date.now() + 86_400_000;
      t.mock.method(Date, "now", () => tomorrow);
      await three.roll(machine);
      assert.deepEqual(await three.states(), before);
    },
  );
}
