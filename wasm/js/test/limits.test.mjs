// The limits on nesting and size, in simulated time. A write that would cross one is refused, so that no node stops later.
import { Relay, asMap, list, scenario, wait } from "./deployments.mjs";
import assert from "node:assert/strict";
import { describe } from "node:test";

const TOO_DEEP = { code: "invalid", message: /state would have more than 1,500 levels.*undo history, in an array/ };
const TOO_LARGE = { code: "invalid", message: /state would be larger than 128 MiB/ };

function nested(levels, wrap = (inner) => [inner]) {
  let value = null;
  for (let level = 0; level < levels; level += 1) value = wrap(value);
  return value;
}

/** Each command adds a level, and `null` removes one. */
const undo = (chain, text) => (text === null ? chain.undo : { text, undo: chain });
const chainOf = (levels) => nested(levels, (chain) => undo(chain, "a"));

const KINDS = {
  "a standalone service": (site, machine) => site.standalone(machine),
  "a member": (site, machine) => site.server(machine),
  "a static node": (site, machine) =>
    site.start({ id: 1, firstNodes: [1], machine, store: site.disk(1).store(), transport: new Relay().transport(1) }),
};

scenario("a write does not measure the old parts of a state again, although only its root is frozen", async (site) => {
  let reads = 0;
  const counted = () => ({
    get id() {
      reads += 1;
      return 1;
    },
  });
  const apply = ({ items }, isCounted) => Object.freeze({ items: [...items, isCounted ? counted() : {}] });
  // A standalone service would read the whole state to store it.
  const service = await site.server({ initial: { items: ["x".repeat(1_000_000)] }, apply });
  for (const isCounted of [true, false, false]) await service.write(isCounted);
  const before = reads;
  for (let left = 20; left > 0; left -= 1) await service.write(false);
  assert.ok(reads - before < 20, `${reads - before} reads`);
});

for (const [kind, start] of Object.entries(KINDS)) {
  describe(kind, () => {
    scenario("refuses a command that is nested too deeply", async (site) => {
      const service = await start(site, { initial: 0, apply: (count) => count + 1 });
      for (const levels of [1_501, 2_230, 100_000])
        await assert.rejects(service.write(nested(levels)), {
          code: "invalid",
          message: /command has more than 1,500 levels/,
        });
      assert.equal(await service.write(nested(1_500)), 1);
    });

    scenario("refuses the writes of a burst that would make its state too deep, and restarts", async (site) => {
      const machine = { initial: null, apply: undo };
      const service = await start(site, machine);
      const results = await Promise.allSettled(Array.from({ length: 1_520 }, () => service.write("a")));
      assert.equal(results.filter(({ status }) => status === "fulfilled").length, 1_500);
      await assert.rejects(service.write("a"), TOO_DEEP);
      await service.stop();
      const restarted = await start(site, machine);
      await restarted.write(null);
      assert.equal((await restarted.write("b")).text, "b");
    });

    scenario("refuses a state with `save` that would be too deep", async (site) => {
      const apply = (map, text) => map.set("chain", undo(map.get("chain"), text));
      const service = await start(site, { ...asMap, initial: new Map([["chain", chainOf(1_497)]]), apply });
      await service.write("x".repeat(100_000));
      await wait(2_000);
      await assert.rejects(service.write("a"), TOO_DEEP);
    });

    scenario("refuses a state that would be too large, without building its text", async (site) => {
      const service = await start(site, {
        initial: [],
        apply: (rows, count) => rows.concat(Array(count).fill("x".repeat(1e6))),
      });
      for (const count of [135, 1e6]) await assert.rejects(service.write(count), TOO_LARGE);
      assert.equal((await service.write(1)).length, 1);
    });
  });
}

scenario("a state of long numbers counts with its digits", async (site) => {
  const apply = (_, rows) => Array(rows).fill(Array.from({ length: 1_000 }, (__, at) => (at + 1) / 997));
  await assert.rejects((await site.standalone({ ...list, apply })).write(8_000), TOO_LARGE);
});

scenario("a burst cannot take a state with `save` beyond the limit", async (site) => {
  const apply = (map) => map.set("chain", [[map.get("chain") ?? null]]);
  const server = await site.server({ ...asMap, initial: new Map(), apply });
  const results = await Promise.allSettled(Array.from({ length: 760 }, () => server.write(0)));
  assert.equal(results.filter(({ status }) => status === "fulfilled").length, 749);
});

scenario("a state that shares its parts is measured quickly", async (site) => {
  const doubled = (levels) => nested(levels, (half) => [half, half]);
  const service = await site.standalone({ ...list, apply: (_, levels) => doubled(levels) });
  await assert.rejects(service.write(60), TOO_LARGE);
});

scenario("a stored state beyond the limit opens, can change, and can shrink", async (site) => {
  await (await site.standalone({ initial: chainOf(1_600), apply: undo })).stop();
  const apply = (chain, text) => (text === "edit" ? { ...chain, text } : undo(chain, text));
  const service = await site.standalone({ initial: null, apply });
  await assert.rejects(service.write("a"), TOO_DEEP);
  assert.equal((await service.write("edit")).text, "edit");
  assert.equal((await service.write(null)).text, "a");
});
