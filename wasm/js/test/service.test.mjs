// `raftbare/service` in one process and in simulated time.
import { Disk, ended, ids, list, Network, start, stop, until } from "./simulated.mjs";
import assert from "node:assert/strict";
import test from "node:test";
import { Service, memory } from "raftbare/service";

test("a write at each of three nodes is applied once, everywhere in the same order", async () => {
  const { services } = await start();
  const writes = services.flatMap((service, at) =>
    Array.from({ length: 20 }, (_, number) => service.write(`${at}-${number}`)),
  );
  const states = await ended(Promise.all(writes));
  await until(() => services.every(({ state }) => state.length === 60));
  const [first, second, third] = services.map(({ state }) => state);
  assert.deepEqual([second, third], [first, first]);
  assert.equal(new Set(first).size, 60);
  // Each answer is the state right after its own command.
  states.forEach((state, at) => assert.equal(state.at(-1), `${Math.floor(at / 20)}-${at % 20}`));
  assert.deepEqual(await ended(services[2].read()), first);
  await stop(services);
});

test("a cluster begins when all first nodes are open, and says for whom it waits", async () => {
  const network = new Network();
  const {
    services: [first, second],
  } = await start({ network, nodes: [1, 2] });
  await until(() => first.status.problems.length === 1);
  assert.deepEqual(first.status.problems, ["a new cluster begins when all first nodes are open: open node 3"]);
  assert.deepEqual([first.status.members, first.status.leader], [[], undefined]);
  const {
    services: [third],
  } = await start({ network, nodes: [3] });
  await until(() => first.status.leader !== undefined && third.status.leader === first.status.leader);
  assert.deepEqual(first.status.members, ids);
  assert.equal([first, second, third].filter(({ status }) => status.role === "leader").length, 1);
  await stop([first, second, third]);
  assert.equal(first.status.role, "stopped");
});

test("nodes with different lists make no cluster", async () => {
  const network = new Network();
  const services = await Promise.all(
    [
      [1, 2],
      [1, 2, 3],
    ].map((firstNodes, at) =>
      ended(
        Service.start({
          id: at + 1,
          firstNodes,
          store: memory(),
          transport: network.transport(at + 1),
          machine: list,
        }),
      ),
    ),
  );
  const texts = () => services.map(({ status }) => status.problems.find((problem) => problem.includes("firstNodes")));
  await until(() => !texts().includes(undefined));
  assert.deepEqual(
    texts(),
    [2, 1].map((id) => `node ${id} has other \`firstNodes\`: give all nodes the same list`),
  );
  await stop(services);
});

test("after a restart, the first node alone has the state, and two can write", async () => {
  const { services, stores } = await start();
  for (const service of services) await ended(service.write(service.status.role));
  const [{ state }] = services;
  await until(() => services.every((service) => service.state.length === 3));
  await stop(services);

  const network = new Network();
  const {
    services: [first],
  } = await start({ network, stores, nodes: [1] });
  assert.deepEqual(first.state, services[0].state);
  assert.notEqual(first.state, state);
  const {
    services: [second],
  } = await start({ network, stores, nodes: [2] });
  assert.equal((await ended(second.write("more"))).length, 4);
  await until(() => first.state.length === 4);
  await stop([first, second]);
});

test("the state stays the same object while nothing changes, and listeners hear of changes only", async () => {
  const machine = { initial: { sum: 0 }, apply: (state, add) => (add === 0 ? state : { sum: state.sum + add }) };
  const { services } = await start({ machine });
  const [service] = services;
  await ended(service.write(1));
  const heard = [];
  const end = service.subscribe((state) => heard.push(state));
  const { state, status } = service;
  assert.equal(await ended(service.write(0)), state);
  assert.deepEqual([service.state === state, service.status === status, heard.length], [true, true, 1]);
  await ended(service.write(2));
  assert.deepEqual(heard, [{ sum: 1 }, { sum: 3 }]);
  end();
  await ended(service.write(3));
  assert.equal(heard.length, 2);
  await stop(services);
});

test("snapshots keep the log short, and bring a node up to date that was away", async () => {
  const disks = ids.map(() => new Disk());
  const stores = disks.map((disk) => disk.store());
  const machine = { initial: new Map(), apply: (map, [key, value]) => new Map(map).set(key, value) };
  machine.save = (map) => [...map];
  machine.load = (entries) => new Map(entries);
  const { services, network } = await start({ machine, stores });
  await ended(services[0].write(["first", 0]));
  await until(() => services[2].state.size === 1);
  network.cut.add(3);
  for (let round = 0; round < 30; round += 1) {
    await ended(Promise.all(Array.from({ length: 200 }, (_, at) => services[at % 2].write([`${at % 10}`, round]))));
  }
  await until(() => disks.slice(0, 2).every(({ rows }) => rows.size < 2_500));
  assert.equal(services[2].state.size, 1);
  network.cut.delete(3);
  await until(() => services[2].state.get("9") === 29);
  assert.deepEqual(services[2].state, services[0].state);
  assert.ok(disks[2].rows.size < 2_500, `${disks[2].rows.size}`);
  await stop(services);

  const {
    services: [alone],
  } = await start({ machine, stores: disks.map((disk) => disk.store()), nodes: [3] });
  assert.deepEqual(alone.state, services[0].state);
  await stop([alone]);
});

test("bytes can be the saved state", async () => {
  const { stores, services } = await start();
  await stop(services);
  const machine = {
    initial: new Uint8Array(3),
    apply: (bytes, { at, value }) => bytes.with(at, value),
    save: (bytes) => bytes,
    load: (bytes) => bytes,
  };
  const {
    services: [first, second, third],
  } = await start({ machine });
  for (let value = 0; value < 1_100; value += 1) await ended(first.write({ at: value % 3, value: value % 256 }));
  await until(() => third.state.every((byte, at) => byte === second.state[at]));
  assert.deepEqual([...first.state], [1_098 % 256, 1_099 % 256, 1_097 % 256]);
  await stop([first, second, third]);
  assert.equal(stores.length, 3);
});

test("a leader that stops hands over, and loses no call", async () => {
  const { services } = await start();
  await ended(services[0].write("item"));
  const leader = services.find(({ status }) => status.role === "leader");
  const others = services.filter((service) => service !== leader);
  const writes = services.map((service) => service.write("last"));
  const stopping = leader.stop();
  await assert.rejects(leader.write("late"), { code: "stopped" });
  await ended(Promise.all([stopping, ...writes]));
  assert.ok(others.some(({ status }) => status.role === "leader"));
  await ended(others[0].write("more"));
  await stop(others);
  await stop([leader]);
});

test("wrong options are refused with what to write", async () => {
  const transport = new Network().transport(1);
  const good = { id: 1, firstNodes: [1], store: memory(), transport, machine: list };
  for (const [wrong, message] of [
    [{ id: Number("x") }, "id must be a whole number from 1, got NaN"],
    [{ id: 0 }, "id must be a whole number from 1, got 0"],
    [{ id: "1" }, "id must be a number, got a string"],
    [{ id: 4 }, "firstNodes must contain 4, the id of this node, got [1]"],
    [{ firstNodes: 3 }, "firstNodes must be a list of numbers such as [1, 2, 3], got the number 3"],
    [{ firstNodes: [1, 1] }, "firstNodes contains a number twice"],
    [{ store: "list" }, "store must be an object, got a string"],
    [{ store: new Map() }, "store.open must be a function: use `indexedDb(name)`, or your own store"],
    [{ transport: {} }, "transport.send must be a function: use `broadcastChannel(name)`, or your own transport"],
    [{ machine: { apply() {} } }, "machine.initial is missing: it is the state before the first command"],
    [{ machine: { initial: 0 } }, "machine.apply must be a function (state, command) => state, got undefined"],
    [{ machine: { ...list, save() {} } }, "machine.save and machine.load must be functions, and `save` needs `load`"],
    [{ machine: { ...list, version: 0.5 } }, "machine.version must be a whole number from 1, got the number 0.5"],
    [
      { machine: { ...list, needsVersion: 1 } },
      "machine.needsVersion must be a function (command) => version, got the number 1",
    ],
    [{ machine: { ...list, oldestVersion: 1 } }, "machine.oldestVersion works only with machine.needsVersion"],
    [
      { machine: { ...list, needsVersion: () => 1, oldestVersion: 2 } },
      "machine.oldestVersion must be a whole number from 1 to " + "machine.version (1), got the number 2",
    ],
    [
      { machine: { ...list, initial: new Map() } },
      "`initial` is a Map, which JSON does not keep: use plain objects, arrays, " +
        "strings, numbers and booleans, or give the machine `save` and `load`",
    ],
  ]) {
    await assert.rejects(Service.start({ ...good, ...wrong }), { message });
  }
  await stop([await ended(Service.start(good))]);
});
