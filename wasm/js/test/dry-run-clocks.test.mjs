// The dry run of a cluster replaces `Date`. So do the tests of applications.
import assert from "node:assert/strict";
import test from "node:test";
import { Service, memory } from "raftbare/service";

const machine = { initial: [], apply: (dates, at) => [...dates, new Date(at).toISOString()] };
const EPOCH = new Date(0).toISOString();

/** Writes once, restarts, and writes again. */
async function writeTwice(transport) {
  const store = memory();
  let state;
  for (let start = 0; start < 2; start += 1) {
    const service = await Service.start({ name: "dates", machine, store, transport });
    await service.create();
    state = await service.write(0);
    await service.stop();
  }
  assert.deepEqual(state, [EPOCH, EPOCH]);
}

const silent = { send() {}, listen: () => () => {} };

for (const [name, transport] of [
  ["a standalone service", undefined],
  ["a member", silent],
]) {
  test(`${name} writes with a fake \`Date\`, and leaves it in place`, async (t) => {
    t.mock.timers.enable({ apis: ["Date"], now: 1e12 });
    await writeTwice(transport);
    assert.equal(Date.now(), 1e12);
  });

  test(`${name} writes with fake timers`, async (t) => {
    t.mock.timers.enable({ apis: ["setTimeout", "setInterval", "Date"] });
    const service = await Service.start({ name: "dates", machine, store: memory(), transport });
    await service.create();
    assert.deepEqual(await service.write(0), [EPOCH]);
    const stopped = service.stop();
    t.mock.timers.tick(5_000);
    t.mock.timers.reset();
    await stopped;
  });
}

test("a member refuses a result from `Temporal.Now`, and leaves that in place", async () => {
  const { plainDateISO } = Temporal.Now;
  const apply = (dates, name) => [...dates, Temporal.Now[name]().toString().slice(0, 4)];
  const service = await Service.start({
    name: "dates",
    machine: { initial: [], apply },
    store: memory(),
    transport: silent,
  });
  await service.create();
  for (const name of ["instant", "zonedDateTimeISO", "plainDateTimeISO", "plainDateISO", "plainTimeISO"])
    await assert.rejects(service.write(name), /differs between two runs/);
  await service.stop();
  assert.equal(Temporal.Now.plainDateISO, plainDateISO);
});

test("a member accepts an `apply` that calculates with `Temporal`, and only logs the time", async () => {
  const logged = [];
  const apply = (days, day) => {
    logged.push(Temporal.Now.plainDateISO("Asia/Tokyo"), Temporal.Now.timeZoneId());
    return [...days, Temporal.PlainDate.from(day).add({ days: 1 }).toString()];
  };
  await using service = await Service.start({
    name: "days",
    machine: { initial: [], apply },
    store: memory(),
    transport: silent,
  });
  await service.create();
  assert.deepEqual(await service.write("2030-01-31"), ["2030-02-01"]);
  assert.equal(Temporal.Now.plainDateISO().year, new Date().getFullYear());
});

test("a member writes if `Date` cannot be replaced", async () => {
  Object.defineProperty(globalThis, "Date", { writable: false, configurable: false });
  await writeTwice(silent);
});
