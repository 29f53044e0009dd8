// The pending commands of a service with a name and a store, in simulated time.
import { Disk, ended, list, randomFrom, stop, until, wait } from "./simulated.mjs";
import assert from "node:assert/strict";
import test from "node:test";
import { Service, memory } from "raftbare/service";

/** A server that is the only voter, and a laptop whose connection can be cut in each direction. */
async function pair() {
  const line = { isUp: true, isDown: true };
  const receivers = {};
  const transport = (from, to, way) => ({
    send: (_, packet) => line[way] && setTimeout(() => receivers[to]?.(packet), 2),
    listen(receive) {
      receivers[from] = receive;
      return () => {};
    },
  });
  const common = { name: "list", machine: list, voters: ["server"] };
  const server = await ended(
    Service.start({
      ...common,
      label: "server",
      store: memory(),
      transport: transport("server", "laptop", "isDown"),
    }),
  );
  await ended(server.create());
  const store = memory();
  const startLaptop = () =>
    ended(Service.start({ ...common, store, transport: transport("laptop", "server", "isUp") }));
  const laptop = await startLaptop();
  await ended(laptop.write("first"));
  const cut = async () => {
    Object.assign(line, { isUp: false, isDown: false });
    await until(() => laptop.status.condition !== "ready");
  };
  return { server, laptop, startLaptop, line, cut, mend: () => Object.assign(line, { isUp: true, isDown: true }) };
}

const commands = (service) => service.pending.map(({ command }) => command);
const startAlone = (store, machine = list) => ended(Service.start({ name: "list", store, machine }));

test("commands that are written offline are pending with their ages, and are applied in order", async (t) => {
  const { server, laptop, cut, mend } = await pair();
  await cut();
  const now = t.mock.method(Date, "now", () => 1_000);
  const writes = ["milk", "eggs", "rice"].map((text) => laptop.write(text));
  await ended(wait(59_000));
  now.mock.mockImplementation(() => 60_000);
  assert.deepEqual(
    laptop.pending.map(({ command, status, ageMs }) => [command, status, ageMs]),
    ["milk", "eggs", "rice"].map((text) => [text, "waiting", 59_000]),
  );
  const seen = new Set();
  laptop.subscribe((items) => seen.add(`${[...items, ...commands(laptop)]}`));
  mend();
  assert.deepEqual(
    (await ended(Promise.all(writes))).map((items) => items.at(-1)),
    ["milk", "eggs", "rice"],
  );
  assert.deepEqual([...seen], ["first,milk,eggs,rice"], "each command is either in the state or pending");
  assert.deepEqual(laptop.pending, []);
  await stop([laptop, server]);
});

test("a command whose answer was lost survives a restart, and is not applied again", async () => {
  const { server, laptop, startLaptop, line, mend } = await pair();
  line.isDown = false;
  const refusal = assert.rejects(laptop.write("milk"), { code: "stopped", detail: "pending" });
  await until(() => server.state.includes("milk"));
  await stop([laptop]);
  await refusal;
  const again = await startLaptop();
  assert.deepEqual(
    again.pending.map(({ id }) => id),
    laptop.pending.map(({ id }) => id),
  );
  assert.deepEqual(commands(again), ["milk"]);
  assert.equal(await ended(again.discard(again.pending[0].id)), false);
  mend();
  assert.deepEqual(await ended(again.write("eggs")), ["first", "milk", "eggs"]);
  assert.deepEqual(again.pending, []);
  await stop([again, server]);
});

test("after an abort, the error says whether the command was taken back", async () => {
  const { server, laptop, startLaptop, line, cut, mend } = await pair();
  const abort = async (text, expected) => {
    const controller = new AbortController();
    const refusal = assert.rejects(laptop.write(text, { signal: controller.signal }), expected);
    await ended(wait(20));
    controller.abort();
    await ended(refusal);
  };
  await assert.rejects(laptop.write("never", { signal: AbortSignal.abort() }), { code: "busy", detail: "discarded" });
  line.isUp = false;
  await abort("sent", { code: "timed-out", detail: "pending" });
  await cut();
  await abort("aborted", { code: "busy", detail: "discarded" });
  const refusal = assert.rejects(laptop.write("discarded"), { detail: "discarded" });
  await until(() => laptop.pending.length === 2);
  assert.equal(await ended(laptop.discard(laptop.pending[1].id)), true);
  await ended(refusal);
  assert.deepEqual(commands(laptop), ["sent"]);
  await stop([laptop]);
  mend();
  const again = await startLaptop();
  assert.deepEqual(await ended(again.write("last")), ["first", "sent", "last"]);
  await stop([again, server]);
});

test("a command that the next program cannot send stays as unknown until it is discarded", async () => {
  const store = memory();
  const nowhere = { send() {}, listen: () => () => {} };
  const first = await ended(Service.start({ name: "list", store, machine: list, transport: nowhere }));
  first.write("milk").catch(() => {});
  await stop([first]);
  const picky = { initial: [], apply: (items, text) => (text === "milk" ? assert.fail("no milk") : [...items, text]) };
  const second = await startAlone(store, picky);
  assert.deepEqual(await ended(second.write("eggs")), ["eggs"]);
  await stop([second]);
  const third = await startAlone(store);
  const [{ id, command, status, problem }] = third.pending;
  assert.deepEqual([command, status], ["milk", "unknown"]);
  assert.match(problem, /no milk/);
  assert.equal(await ended(third.discard(id)), true);
  await stop([third]);
  const fourth = await startAlone(store);
  assert.deepEqual([fourth.state, fourth.pending], [["eggs"], []]);
  await stop([fourth]);
});

test("no pending command is lost or doubled by power failures, and their rows go away", async (t) => {
  t.mock.method(console, "error", () => {});
  const random = randomFrom(1);
  const disk = new Disk(() => 1 + random(4));
  const stored = new Set();
  let service = await startAlone(disk.store());
  for (let round = 0; round < 100; round += 1) {
    const current = service;
    current.subscribe((items) => [...items, ...commands(current)].forEach((item) => stored.add(item)));
    for (let at = 0; at < 3; at += 1) {
      current.write(3 * round + at).catch(() => {});
      await ended(wait(random(6)));
    }
    const next = disk.store();
    await ended(current.stop().catch(() => {}));
    service = await startAlone(next);
  }
  const items = (await ended(service.write(300))).slice(0, -1);
  assert.deepEqual(
    items,
    [...new Set(items)].sort((a, b) => a - b),
  );
  assert.deepEqual(
    [...stored].filter((item) => !service.state.includes(item)),
    [],
  );
  assert.ok(items.length > 100 && items.length < 300, `${items.length} of 300 were stored in time`);
  await stop([service]);

  const ownRows = () => [...disk.rows.keys()].filter((key) => key < -1_000).length;
  assert.ok(ownRows() > 0);
  const nextWeek = Date.now() + 8 * 24 * 60 * 60 * 1_000;
  t.mock.method(Date, "now", () => nextWeek);
  service = await startAlone(disk.store());
  await ended(service.write(301));
  await stop([service]);
  assert.equal(ownRows(), 0);
});

test("a bad command is refused, is not pending, and harms no other", async () => {
  const machine = { initial: [], apply: (items, text) => [...items, text.trim()] };
  const service = await startAlone(memory(), machine);
  const circle = {};
  circle.self = circle;
  for (const [command, message] of [
    [new Date(), /the command is a Date, which JSON does not keep: use plain objects/],
    [undefined, /the command is undefined/],
    [circle, /the command was not sent/],
    ["x".repeat(1 << 20), /more than 1,048,576 bytes/],
    [7, /trim is not a function/],
  ]) {
    await assert.rejects(ended(service.write(command)), { code: "invalid", message });
    assert.deepEqual(service.pending, []);
  }
  assert.throws(() => service.write("milk", AbortSignal.abort()), /pass \{ signal \}/);
  assert.throws(() => service.write("milk", { signal: 5 }), /signal must be an object/);
  assert.deepEqual(await ended(service.write(" milk ")), ["milk"]);
  await stop([service]);
  await assert.rejects(service.write("late"), { code: "stopped" });
});

test("at most 4,096 commands wait", async () => {
  const nowhere = { send() {}, listen: () => () => {} };
  const service = await ended(Service.start({ name: "list", store: memory(), machine: list, transport: nowhere }));
  for (let at = 0; at < 4_096; at += 1) service.write(at).catch(() => {});
  await assert.rejects(ended(service.write("more")), { code: "busy" });
  await stop([service]);
  assert.equal(service.pending.length, 4_096);
});

test("a full disk stops the service with a sentence and a detail", async (t) => {
  const logged = t.mock.method(console, "error", () => {});
  const store = memory();
  const service = await startAlone(store);
  store.write = () => Promise.reject(Object.assign(new Error("no space left on device"), { code: "ENOSPC" }));
  await assert.rejects(ended(service.write("milk")), {
    code: "stopped",
    detail: "storage-full",
    message: /Free some space/,
  });
  assert.deepEqual(
    [service.status.role, service.status.error.detail, logged.mock.callCount()],
    ["stopped", "storage-full", 1],
  );
  await stop([service]);
});

test("wrong options of a service with a name are refused with what to write", async () => {
  for (const [wrong, message] of [
    [{ name: undefined }, 'name is missing: call Service.start({ name: "list", machine })'],
    [{ name: 1 }, "name must be a string, got the number 1"],
    [{ name: "" }, 'name is empty: give the state a name such as "list"'],
    [
      { store: undefined },
      "store is missing: outside a browser, pass `store: folder(path)` from raftbare/service/node, " +
        "or in a test `store: memory()` from raftbare/service. If server-side rendering has run this code, " +
        "make its component client-only",
    ],
    [{ transport: "ws://localhost" }, "transport must be an object, got a string"],
    [{ formerStores: ["list-1"] }, "formerStores[0] must be an object, got a string"],
    [{ machine: { initial: 0 } }, "machine.apply must be a function (state, command) => state, got undefined"],
  ]) {
    await assert.rejects(Service.start({ name: "list", store: memory(), machine: list, ...wrong }), { message });
  }
});

test("a service with `firstNodes` says what needs a name", async () => {
  const transport = { send() {}, listen: () => () => {} };
  const service = await ended(Service.start({ id: 1, firstNodes: [1], store: memory(), transport, machine: list }));
  for (const call of [
    service.write("milk", { signal: AbortSignal.abort() }),
    service.recover(),
    service.discard("1"),
  ]) {
    await assert.rejects(call, { code: "invalid", message: /needs a service with `name`/ });
  }
  assert.deepEqual(service.pending, []);
  await stop([service]);
});
