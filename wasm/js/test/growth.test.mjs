// No cost of a write grows with the writes or the visitors before it. The tests count work, in simulated time.
import { RECORD_KEY, copyOf, list, rolling, scenario, until, wait } from "./deployments.mjs";
import assert from "node:assert/strict";
import { describe } from "node:test";

const VISITORS = 600;
const sum = { initial: 0, apply: (total, number) => total + number };

/** The only write of a client, as `clients` passes it on. */
const visit = (service, session, command = 1) => service.writeForClient(command, { session, number: 1, openFrom: 1 });

describe("a standalone server with many past visitors", () => {
  async function visited(site, machine = sum) {
    const server = await site.standalone(machine);
    for (let session = 1; session <= VISITORS; session += 1) await visit(server, session);
    return server;
  }

  const afterKill = (site, machine) => site.standalone(machine, { disk: copyOf(site.disk("standalone")) });

  scenario("does not store their sessions with each write", async (site) => {
    const server = await visited(site);
    const before = site.disk("standalone").writtenBytes;
    for (let count = 1; count <= 100; count += 1) await visit(server, VISITORS + count);
    const bytes = (site.disk("standalone").writtenBytes - before) / 100;
    assert.ok(bytes < 500, `${bytes} bytes for each write`);
  });

  scenario("replays no command after a kill, and still recognizes each retry", async (site, t) => {
    await (await visited(site)).write(1);
    const apply = t.mock.fn((total, number) => total + 10 * number);
    const server = await afterKill(site, { ...sum, apply });
    assert.deepEqual([await server.read(), apply.mock.callCount()], [VISITORS + 1, 0]);
    for (const session of [1, 300, VISITORS]) assert.equal(await visit(server, session), VISITORS + 1);
    assert.equal(await visit(server, VISITORS + 1), VISITORS + 11);
  });

  scenario("keeps its state through kills between snapshots and records", async (site) => {
    let server = await visited(site);
    for (let round = 1; round <= 4; round += 1) {
      // A killed process has no power once the next one opens its store.
      server = await site.standalone({ ...sum, apply: (total, number) => total + round * number });
      const before = await server.read();
      assert.equal(before, VISITORS + 350 * round * (round - 1));
      for (let count = 0; count < 700; count += 1) await server.write(1);
    }
  });

  scenario("can return from a new version until its first write", async (site) => {
    await visited(site);
    const disk = copyOf(site.disk("standalone"));
    const next = { ...sum, version: 2, load: (total, version) => (version < 2 ? -total : total) };
    const converted = await site.standalone(next, { disk });
    assert.equal(await converted.read(), -VISITORS);
    await converted.stop();
    assert.equal(await (await site.standalone(sum, { disk })).read(), VISITORS);
  });

  scenario("repairs a faulty conversion from the state that it had last", async (site) => {
    await visited(site);
    const disk = copyOf(site.disk("standalone"));
    const faulty = await site.standalone(
      { ...sum, version: 2, load: (total, version) => (version < 2 ? 0 : total) },
      { disk },
    );
    await faulty.write(1);
    await faulty.stop();
    const load = (total, version, backup) => (version < 3 ? backup.saved + total : total);
    assert.equal(await (await site.standalone({ ...sum, version: 3, load }, { disk })).read(), VISITORS + 1);
  });

  scenario("gives its state to a member that joins a new version", async (site) => {
    await visited(site);
    const doubled = { ...sum, version: 2, apply: (total, number) => total + 2 * number };
    await site.member("server", doubled, { disk: copyOf(site.disk("standalone")) });
    const page = await site.page(doubled);
    assert.deepEqual([page.state, await page.write(1)], [VISITORS, VISITORS + 2]);
  });

  scenario("loses nothing to the mere start of a faulty `load`", async (site) => {
    await visited(site);
    await (await site.standalone({ ...sum, load: () => 0 })).stop();
    assert.equal(await (await site.standalone(sum)).read(), VISITORS);
  });

  for (const options of [{}, rolling]) {
    scenario(
      `passes only its last state to \`load\`, ${options === rolling ? "with" : "without"} \`needsVersion\``,
      async (site) => {
        await visited(site, { ...sum, ...options });
        const load = (total) => (total === VISITORS ? total : assert.fail(`an older state: ${total}`));
        assert.equal(await (await afterKill(site, { ...sum, ...options, version: 2, load })).read(), VISITORS);
      },
    );
  }

  scenario("replays only the commands after its record, if its state has outgrown that", async (site) => {
    const text = { initial: "", apply: (all, more) => all + more };
    const server = await visited(site, text);
    for (const more of ["x".repeat(200_000), "a"]) await server.write(more);
    const replayed = [];
    const next = await afterKill(site, { ...text, apply: (all, more) => replayed.push(more) && all + more });
    assert.deepEqual([await next.read(), replayed.at(-1), replayed.includes(1)], [server.state, "a", false]);
  });

  scenario("keeps no deleted data after `stop`", async (site) => {
    const server = await visited(site, { initial: "", apply: (_, text) => text });
    const has = (text) =>
      site
        .disk("standalone")
        .rows.values()
        .some((row) => Buffer.from(row).includes(text));
    for (const text of ["secret", ""]) await server.write(text);
    assert.ok(has("secret"));
    await server.stop();
    assert.deepEqual([has("secret"), site.disk("standalone").rows.has(RECORD_KEY)], [false, false]);
  });

  scenario("keeps no log that is longer than the sessions", async (site) => {
    const server = await visited(site, { initial: 0, apply: (total, command) => total + `${command}`.length });
    site.disk("standalone").capacity = 100_000;
    for (let count = 0; count < 20; count += 1) await server.write("x".repeat(10_000));
    assert.equal(server.state, VISITORS + 200_000);
  });

  scenario("deletes a record that a snapshot has overtaken", async (site) => {
    const server = await visited(site);
    const record = site.disk("standalone").rows.get(RECORD_KEY);
    await server.write(1);
    await server.stop();
    site.disk("standalone").rows.set(RECORD_KEY, record);
    assert.equal((await site.standalone(sum)).state, VISITORS + 1);
    assert.ok(!site.disk("standalone").rows.has(RECORD_KEY));
  });

  scenario("stores a state that is larger than the sessions only once", async (site) => {
    await visited(site, { initial: ["x".repeat(100_000), 0], apply: ([padding, total]) => [padding, total + 1] });
    assert.ok(site.disk("standalone").bytes < 120_000);
  });
});

scenario("a write of an offline page rebuilds none of the earlier pending commands", async (site) => {
  const [, page] = [await site.server(list), await site.page(list)];
  site.relay.cut.add("page");
  await wait(5_000);
  const shown = new Set();
  page.subscribe(() => {
    for (const command of page.pending) shown.add(command);
  });
  for (let count = 1; count <= 100; count += 1) {
    void page.write(count);
    await until(() => page.pending.length === count);
  }
  assert.equal(shown.size, 100);
  site.relay.cut.clear();
  await until(() => page.pending.length === 0);
  assert.equal(page.state.length, 100);
});

scenario("a sparse array is refused at its first hole", async (site) => {
  const service = await site.standalone(list);
  const sparse = ["a"];
  sparse[1_800_000_000] = "b";
  let reads = 0;
  const get = (array, key) => (++reads < 100 ? array[key] : assert.fail("the holes are read"));
  await assert.rejects(service.write({ rows: new Proxy(sparse, { get }) }), /command\.rows\[1\] is undefined/);
});
