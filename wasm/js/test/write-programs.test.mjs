// Programs that follow the manual, in the ways that people write them. No check of a write may refuse them.
import { asMap, list, scenario, until, wait } from "./deployments.mjs";
import assert from "node:assert/strict";
import { describe } from "node:test";
import { Rejection } from "raftbare/service";
import { tool } from "./tools.mjs";

const { produce } = await tool("immer");
const vue = await tool("vue");

const todos = () => ({ initial: [], apply: (items, text) => [...items, { text }] });

function reject(message) {
  throw new Rejection(message);
}

class Cart {
  cache = null;
  constructor(lines = []) {
    this.lines = lines;
  }
  get total() {
    this.cache ??= this.lines.reduce((a, b) => a + b, 0);
    return this.cache;
  }
}
const carts = (apply) => ({ initial: new Cart(), apply, save: (cart) => cart.lines, load: (lines) => new Cart(lines) });

describe("the dry run passes", () => {
  const slugs = new Map();
  const slug = (text) => slugs.get(text) ?? slugs.set(text, { slug: text.toLowerCase() }).get(text);
  const toText = (value) => (value.constructor === Date ? value.toISOString() : "no date");
  for (const [name, machine, commands, expected] of [
    [
      "a memoized function",
      { initial: [], apply: (_, text) => [slug(text), slug(text)] },
      ["A"],
      Array(2).fill({ slug: "a" }),
    ],
    [
      "a comparison with `Date`",
      { initial: "", apply: (_, at) => toText(new Date(at)) },
      [0],
      new Date(0).toISOString(),
    ],
    [
      "one object in two places",
      { initial: { all: [] }, apply: ({ all }, row) => ({ all: [...all, row], newest: row }) },
      [{ n: 1 }, { n: 2 }],
      { all: [{ n: 1 }, { n: 2 }], newest: { n: 2 } },
    ],
    [
      "an Immer reducer without effect",
      { initial: { a: 1 }, apply: produce((rows, id) => void delete rows[id]) },
      ["b", "a", "a"],
      {},
    ],
  ]) {
    scenario(name, async (site) => {
      assert.deepEqual([(await site.server(machine, commands)).state, site.warnings], [expected, []]);
    });
  }

  scenario("a rejection after a default was filled in", async (site) => {
    const apply = (map, [who, amount]) => {
      if (!map.has(who)) map.set(who, 0);
      return map.get(who) + amount < 0 ? reject("no money") : map.set(who, map.get(who) + amount);
    };
    const server = await site.server({ ...asMap, initial: new Map(), apply });
    await assert.rejects(server.write(["ann", -5]), { detail: "rejected", message: "no money" });
    assert.deepEqual(server.state, new Map());
  });

  scenario("a `Date.now` that `apply` has kept is right afterwards", async (site) => {
    const clocks = [];
    await site.server({ initial: 0, apply: () => clocks.push(Date.now) && 1 }, [1]);
    assert.ok(clocks.length > 2);
    assert.deepEqual(new Set(clocks.map((now) => now())), new Set([Date.now()]));
  });

  for (const [name, machine] of [
    [
      "fills a cache in `apply`",
      carts((cart, line) => Object.assign(new Cart([...cart.lines, line]), { cache: null })),
    ],
    ["mutates itself", carts((cart, line) => Object.assign(cart, { lines: [...cart.lines, line], cache: null }))],
  ]) {
    scenario(`a class that ${name}, and whose view fills that cache`, async (site) => {
      const [server, page, totals] = [await site.server(machine), await site.page(machine), new Set()];
      for (const service of [server, page]) service.subscribe((cart) => totals.add(cart.total));
      for (const line of [1, 2]) await page.write(line);
      assert.deepEqual([(await server.read()).total, totals], [3, new Set([0, 1, 3])]);
    });
  }
});

describe("frameworks", () => {
  const rows = { ...asMap, initial: new Map(), apply: (map, row) => new Map(map).set(row.id, row) };

  scenario("Vue makes the shown `Map` and the commands reactive", async (site) => {
    const [server, page] = [await site.server(rows), await site.page(rows)];
    for (const service of [server, page]) {
      const shown = vue.ref(service.state);
      service.subscribe((state) => {
        shown.value = state;
      });
      vue.watchEffect(() => JSON.stringify([...shown.value]), { flush: "sync" });
    }
    const form = vue.reactive({ id: 0, tags: ["a"] });
    for (form.id = 1; form.id <= 3; form.id += 1) await page.write(form);
    assert.deepEqual([(await server.read()).size, site.warnings], [3, []]);
  });

  for (const [name, machine] of [
    ["a `Map`", rows],
    ["Immer", { initial: {}, apply: produce((state, row) => void Object.assign(state, { [row.id]: row })) }],
  ]) {
    scenario(`unchanged rows of ${name} stay the same objects, so that React renders them once`, async (site) => {
      const [server, page] = [await site.server(machine), await site.page(machine)];
      const first = (state) => state.get?.(1) ?? state[1];
      await page.write({ id: 1 });
      const before = [await server.read(), page.state].map(first);
      await page.write({ id: 2 });
      await wait(1_000);
      assert.equal(first(server.state), before[0]);
      assert.equal(first(page.state), before[1]);
    });
  }
});

describe("a server with pages", () => {
  scenario("a `load` that fills in defaults lets a restarted page write", async (site) => {
    const machine = { ...todos(), load: (items) => items.map((item) => ({ done: false, ...item })) };
    const [server, page] = [await site.server(machine), await site.page(machine)];
    await Promise.all(Array.from({ length: 1_100 }, () => server.write("a")));
    await wait(300);
    await page.stop();
    const reloaded = await site.page(machine);
    for (let n = 1; n <= 5; n += 1) assert.equal((await reloaded.write("b")).length, 1_100 + n);
  });

  scenario("a state of 2 MB with quotes and emojis reaches a page", async (site) => {
    const initial = Array.from({ length: 2_000 }, (_, at) => `"é😀${at}`.repeat(100));
    const machine = { initial, apply: (rows) => rows.map((row) => `${row.length}${row}`) };
    await site.server(machine);
    assert.deepEqual([await (await site.page(machine)).write(0), site.warnings], [machine.apply(initial), []]);
  });

  scenario("many writes in flight take few calls of `apply` each", async (site) => {
    let calls = 0;
    const machine = { initial: 0, apply: (total, n) => ++calls && total + n };
    const services = [await site.server(machine), await site.page(machine)];
    const keepWriting = async (service, pauseMs) => {
      for (let n = 0; n < 4; n += 1) await service.write(1).then(() => wait(pauseMs));
    };
    await Promise.all(
      services.flatMap((service) => Array.from({ length: 250 }, (_, at) => keepWriting(service, at % 20))),
    );
    assert.ok(calls <= 12 * 2_000, `${calls / 2_000} calls for each write`);
  });

  scenario("forty pages write in turn, and nobody reports a problem", async (site) => {
    const server = await site.server(list);
    const pages = await Promise.all(Array.from({ length: 40 }, (_, at) => site.member(`page ${at}`, list)));
    await until(() => pages.every(({ status }) => status.condition === "ready"));
    for (const page of pages) await page.write("some text");
    assert.deepEqual([[server, ...pages].flatMap(({ status }) => status.problems), site.warnings], [[], []]);
  });
});

describe("a standalone service", () => {
  scenario("may use the clock and random IDs", async (site) => {
    const apply = (items, text) => [...items, { text, at: Date.now(), id: crypto.randomUUID() }];
    const state = await (await site.standalone({ initial: [], apply })).write("milk");
    assert.deepEqual((await site.standalone({ initial: [], apply })).state, state);
  });

  scenario("runs `apply` twice for a write", async (site, t) => {
    const apply = t.mock.fn(list.apply);
    await (await site.standalone({ ...list, apply })).write("a");
    assert.equal(apply.mock.callCount(), 2);
  });

  scenario("keeps a member that the page has added to the shown state, although `save` adds the time", async (site) => {
    let saves = 0;
    const service = await site.standalone({
      initial: { all: [] },
      apply: (state, n) => ({ ...state, all: [...state.all, n] }),
      save: ({ all }) => ({ all, at: ++saves }),
      load: ({ all }) => ({ all }),
    });
    await service.write(1);
    service.state.tag = "kept";
    assert.deepEqual(await service.write(2), { all: [1, 2], tag: "kept" });
  });

  scenario("does not store the result of a `load` that converts each time, again and again", async (site) => {
    const initial = new Map(Object.entries({ filler: "x".repeat(100_000), price: 2 }));
    const machine = { ...asMap, initial, apply: (map, key) => map.set(key, "") };
    await (await site.standalone(machine)).write("a");
    const inCents = (saved) => new Map(saved).set("price", new Map(saved).get("price") * 100);
    const faulty = await site.standalone({ ...machine, load: inCents });
    for (const key of "bcd") await faulty.write(key);
    assert.ok((await site.standalone(machine)).state.get("price") <= 200);
  });

  scenario("keeps an item under a `load` that converts each time, and one that fills in defaults", async (site) => {
    await (await site.standalone(list)).write("milk");
    const faulty = await site.standalone({ ...todos(), load: (items) => items.map((text) => ({ text })) });
    for (const text of "ab") await faulty.write(text);
    const load = (items) => items.map((item) => ({ tags: [], ...(typeof item === "string" ? { text: item } : item) }));
    const repaired = await site.standalone({ ...todos(), version: 2, load });
    assert.equal((await repaired.write("c"))[0].text, "milk");
  });
});
