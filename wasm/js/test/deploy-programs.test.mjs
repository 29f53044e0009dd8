// Programs that follow the manual. No restart, kill, upgrade or rollback may refuse them, or warn of them.
import { Relay, asMap, copyOf, ids, list, priced, rolling, scenario, until, wait } from "./deployments.mjs";
import assert from "node:assert/strict";
import { describe } from "node:test";
import { Rejection } from "raftbare/service";
import { tool } from "./tools.mjs";

const { enableMapSet, produce } = await tool("immer");
enableMapSet();

const todos = (more) => ({ initial: [], apply: (items, text) => [...items, { text, ...more }] });
const distinct = (onRepeat) => ({ initial: [], apply: (all, n) => (all.includes(n) ? onRepeat(all) : [...all, n]) });
const reject = (message) => () => {
  throw new Rejection(message);
};
const sum = (initial) => ({ initial, apply: (state, n) => ({ ...state, n: state.n + n }) });
const second = { ...rolling, version: 2 };
/** `ulps` stands in for another engine, which rounds `**` or `Math.sin` differently. */
const rounded = (value, ulps) => value * (1 + ulps * Number.EPSILON);
const floats = (ulps) => ({
  initial: new Float64Array(),
  apply: (all, n) => Float64Array.of(...all, rounded(n / 7, ulps)),
  save: (all) => new Uint8Array(all.buffer),
  load: (bytes) => new Float64Array(bytes.buffer),
});

describe("a rolling restart passes, twice, with", () => {
  for (const [name, before, after, commands, expected] of [
    [
      "a new price under a new version",
      { ...priced(2), ...rolling },
      { ...second, initial: [], apply: (all, n, { version }) => [...all, n * (version < 2 ? 2 : 3)] },
      [1, 2],
      [2, 4, 3],
    ],
    [
      "a new shape and `load`",
      { ...list, ...rolling },
      { ...todos(), ...second, load: (items, version) => (version < 2 ? items.map((text) => ({ text })) : items) },
      ["a"],
      [{ text: "a" }, { text: "a" }],
    ],
    [
      "another unit and `load`",
      { ...priced(1), ...rolling },
      { ...priced(1_000), ...second, load: (all, version) => (version < 2 ? all.map((kg) => kg * 1_000) : all) },
      [1, 2],
      [1_000, 2_000, 1_000],
    ],
    [
      "a new counter that `load` starts at zero",
      { ...sum({ n: 0 }), ...rolling },
      {
        ...second,
        initial: { n: 0, edits: 0 },
        apply: (state, n, { version }) => ({ n: state.n + n, edits: state.edits + Number(version >= 2) }),
        load: (state, version) => (version < 2 ? { ...state, edits: 0 } : state),
      },
      [1],
      { n: 2, edits: 1 },
    ],
    [
      "a removed field",
      { ...todos({ old: 1 }), ...rolling },
      { ...todos(), ...second, load: (items) => items.map(({ text }) => ({ text })) },
      ["a"],
      [{ text: "a" }, { text: "a" }],
    ],
    [
      "keys in another order",
      { initial: [], apply: (all, a) => [...all, { a, b: 1 }] },
      { initial: [], apply: (all, a) => all.concat({ b: 1, a }) },
      [1],
      Array(2).fill({ a: 1, b: 1 }),
    ],
    ...[(text) => text, (text) => Buffer.from(text)].map((encode) => {
      const encoded = { save: (rows) => encode(JSON.stringify(rows)), load: (saved) => JSON.parse(Buffer.from(saved)) };
      return [
        `a new field in another place, and a \`save\` that returns ${typeof encode("")}s`,
        { ...todos({ n: 1 }), ...encoded, ...rolling },
        {
          ...todos({ done: false, n: 1 }),
          ...encoded,
          ...second,
          load: (saved, version) => encoded.load(saved).map((row) => (version < 2 ? { ...row, done: false } : row)),
        },
        ["a"],
        Array(2).fill({ text: "a", done: false, n: 1 }),
      ];
    }),
    ["a reworded rejection", distinct(reject("no")), distinct(reject("That is taken")), [1, 1, 2], [1, 2]],
    ["a rejection of what was ignored", distinct((all) => all), distinct(reject("taken")), [1, 1, 2], [1, 2]],
    [
      "a `Map` in place of an object",
      { ...rolling, initial: {}, apply: (all, key) => ({ ...all, [key]: 1 }) },
      {
        ...second,
        ...asMap,
        initial: new Map(),
        apply: (map, key) => map.set(key, 1),
        load: (saved, version) => new Map(version < 2 ? Object.entries(saved) : saved),
      },
      ["a", "b"],
      new Map(Object.entries({ a: 1, b: 1 })),
    ],
    [
      "a reducer that is rewritten with Immer",
      todos({ done: false }),
      { initial: [], apply: produce((items, text) => void items.push({ text, done: false })) },
      ["a"],
      Array(2).fill({ text: "a", done: false }),
    ],
    [
      "a `save` that adds the time",
      { ...list, save: (items) => ({ at: Date.now(), items }), load: ({ items }) => items },
      undefined,
      ["a"],
      ["a", "a"],
    ],
    [
      "a cache that `save` omits",
      {
        initial: { all: [] },
        apply: (state, n) => Object.defineProperty(state, "size", { value: state.all.push(n), configurable: true }),
        save: ({ all }) => all,
        load: (all) => ({ all }),
      },
      undefined,
      [1],
      { all: [1, 1] },
    ],
    [
      "a state of bytes",
      { initial: Uint8Array.of(), apply: (all, n) => Uint8Array.of(...all, n), save: (all) => all, load: (all) => all },
      undefined,
      [10, 255],
      Uint8Array.of(10, 255, 10),
    ],
    [
      "an `apply` that logs the time, and formats a date",
      {
        initial: [],
        apply(all, at) {
          console.error(new Date(), Math.random());
          return [...all, new Date(at).toISOString().slice(0, 4)];
        },
      },
      undefined,
      [0],
      ["1970", "1970"],
    ],
    [
      "an `apply` that mutates its command",
      { ...asMap, initial: new Map(), apply: (map, row) => map.set(map.size, row.tags.pop()) },
      undefined,
      [{ tags: [1, 2] }],
      new Map([2, 2].entries()),
    ],
  ]) {
    scenario(name, async (site) => {
      const three = await site.three(before, commands);
      const next = after ?? before;
      await three.roll(next);
      if (next.needsVersion) await until(() => three.at(2).status.version === next.version);
      await three.writeOrReject(2, commands[0]);
      await three.roll(next);
      assert.deepEqual(await three.states(), Array(3).fill(expected));
    });
  }

  scenario("an `apply` that uses its context", async (site) => {
    const machine = { initial: [], apply: (all, n, { index, timeMs }) => [...all, { n, index, timeMs }] };
    const three = await site.three(machine, [1, 2]);
    const before = await three.states();
    await three.roll(machine);
    assert.deepEqual([await three.states(), site.warnings], [before, []]);
  });
});

for (const [name, before, after, expected] of [
  ["each item", todos(), todos({ done: false }), Array(2).fill({ text: 1, done: false })],
  ["`initial`", sum({ n: 0 }), sum({ n: 0, tags: [] }), { n: 2, tags: [] }],
]) {
  scenario(`a new field of ${name} passes the replay, even without a new version`, async (site) => {
    const three = await site.three(before, [1]);
    await three.stopAll();
    await three.startAll(after);
    await three.at(2).write(1);
    await three.roll(after);
    assert.deepEqual([await three.states(), site.warnings], [Array(3).fill(expected), []]);
  });
}

describe("versions", () => {
  scenario("a canary with `load` goes back, and then all nodes go on", async (site) => {
    const first = { ...rolling, initial: [], apply: (all, n) => [...all, { n }] };
    const next = {
      ...second,
      initial: [],
      apply: (all, n, { version }) => [...all, { n, tax: version - 1 }],
      load: (all, version) => (version < 2 ? all.map((it) => ({ ...it, tax: 0 })) : all),
    };
    const three = await site.three(first, [1]);
    for (const machine of [next, first]) {
      await three.restart(3, machine);
      await three.at(3).write(2);
    }
    await three.roll(next);
    await until(() => three.at(1).status.version === 2);
    await three.at(2).write(4);
    await three.roll(next);
    const taxes = (await three.at(3).read()).map(({ tax }) => tax);
    assert.deepEqual([taxes, site.warnings], [[0, 0, 0, 1], []]);
  });

  scenario("a version without `needsVersion`, and its rollback under a higher version", async (site) => {
    const three = await site.three(list, ["a"]);
    const shout = (text, { version }) => (version === 2 ? text.toUpperCase() : text);
    const counted = {
      version: 2,
      initial: { items: [], count: 0 },
      apply: ({ items, count }, text, context) => ({ items: [...items, shout(text, context)], count: count + 1 }),
      load: (state, version) => (version < 2 ? { items: state, count: state.length } : state),
    };
    await three.stopAll();
    await three.startAll(counted);
    assert.deepEqual(await three.at(1).write("b"), { items: ["a", "B"], count: 2 });
    await three.stopAll();
    await three.startAll({
      version: 3,
      initial: [],
      apply: (items, text, context) => [...items, shout(text, context)],
      load: (state, version) => (version === 2 ? state.items : state),
    });
    assert.deepEqual([await three.at(2).write("c"), site.warnings], [["a", "B", "c"], []]);
  });

  scenario("old and new nodes lead in turn while the shape changes", async (site) => {
    const next = {
      ...todos(),
      ...second,
      load: (items, version) => (version < 2 ? items.map((text) => ({ text })) : items),
    };
    const [three, written] = [await site.three({ ...list, ...rolling }, []), []];
    const writeAtEach = async () => {
      for (const id of ids) {
        written.push(`${written.length}`);
        const state = await three.at(id).write(written.at(-1));
        assert.deepEqual(
          state.map((item) => item.text ?? item),
          written,
        );
      }
    };
    for (const id of [...three.followers, three.leader]) {
      await writeAtEach();
      await three.restart(id, next);
      await writeAtEach();
      const { leader, followers } = three;
      site.relay.cut.add(leader);
      await until(() => followers.some((other) => three.at(other).status.role === "leader"));
      site.relay.cut.clear();
      await wait(300);
    }
    await until(() => three.at(1).status.version === 2);
    assert.deepEqual(site.warnings, []);
  });

  scenario("a voter is rolled back too late, and returns", async (site) => {
    const version = (number) => ({ ...list, ...rolling, version: number });
    const three = await site.three(version(1), ["a"]);
    await three.roll(version(2));
    await until(() => three.at(3).status.version === 2);
    await three.restart(3, version(1));
    for (const text of "bcd") await three.at(1).write(text);
    await wait(700);
    await three.restart(3, version(2));
    assert.deepEqual(await three.at(3).write("e"), [..."abcde"]);
  });
});

describe("a kill at any moment refuses nothing", () => {
  for (const [name, machine] of [
    ["with rejections", { initial: [], apply: (last, n) => (n % 7 === 0 ? reject("no")() : [...last.slice(-9), n]) }],
    [
      "with Immer and a `Map`",
      { ...asMap, initial: new Map(), apply: produce((map, n) => void map.set(n % 50, { n })) },
    ],
  ]) {
    scenario(name, async (site) => {
      const three = await site.three(machine, [1]);
      // 1,500 commands cross a snapshot.
      for (let round = 0; round < 15; round += 1) {
        const burst = Array.from({ length: 100 }, (_, n) => three.writeOrReject(ids[round % 3], round * 100 + n));
        await wait(round % 7);
        for (const id of ids)
          await (await site.node(id, machine, { disk: copyOf(site.disk(id)), relay: new Relay() })).stop();
        await Promise.all(burst);
      }
      assert.deepEqual([three.problems, site.warnings], [[], []]);
    });
  }
});

describe("another engine rounds differently", () => {
  const sevenths = (ulps) => ({ initial: [], apply: (all, n) => [...all, rounded(n / 7, ulps)] });

  for (const [name, machine] of [
    ["in JSON", sevenths],
    ["in bytes", floats],
  ]) {
    scenario(`a page writes, and nobody reports a problem, ${name}`, async (site) => {
      const [server, page] = [await site.server(machine(0)), await site.page(machine(2))];
      for (let n = 1; n <= 200; n += 1) assert.equal((await page.write(n)).length, n);
      assert.deepEqual([server.status.problems, page.status.problems, site.warnings], [[], [], []]);
    });

    scenario(`the servers start after an upgrade of Node.js, ${name}`, async (site) => {
      const three = await site.three(machine(0), [1, 2]);
      await three.roll(machine(2));
      assert.deepEqual([(await three.at(1).write(3)).length, site.warnings], [3, []]);
    });
  }

  scenario("no write of a page waits for the leader's state", async (site) => {
    const padded = (ulps) => ({ ...sevenths(ulps), initial: ["x".repeat(50_000)] });
    await site.server(padded(0));
    const page = await site.page(padded(1_000));
    let waits = 0;
    for (let n = 1; n <= 50; n += 1) {
      const startMs = performance.now();
      await page.write(n);
      waits += Number(performance.now() - startMs > 100);
    }
    assert.equal(waits, 0);
  });
});
