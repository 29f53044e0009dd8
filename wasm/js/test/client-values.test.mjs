// A `Client` changes no value, with servers in Rust and in Node.js.
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { Rejection, memory } from "raftbare/service";
import { clients } from "raftbare/service/node";
import { connect, list, listen, start } from "./sockets.mjs";
import { startCluster } from "./tally-cluster.mjs";
import { until } from "./tools.mjs";

const TIMEOUT = 120_000;

test("integers beyond 2^53 travel to a server in Rust, and back", { timeout: TIMEOUT }, async (t) => {
  const server = { command: [process.env.RAFTBARE_TALLY], isRust: true };
  const { members } = await startCluster(t, { client: { isRust: false }, server }, 1);
  const client = await connect(t, `ws://127.0.0.1:${members[0].webPort}`);
  const watched = [];
  client.watchQuery({ dueMs: 2n ** 64n - 1n }, ({ count }) => watched.push(count));
  await client.write({ extra: Number.MAX_SAFE_INTEGER - 1 });
  assert.equal(await client.read(), Number.MAX_SAFE_INTEGER);
  let expected = BigInt(Number.MAX_SAFE_INTEGER);
  for (const extra of [0n, 1152921504606846977n, 2n ** 63n]) {
    await client.write({ extra, padding: '"[1152921504606846977]\\' });
    expected += extra + 1n;
    assert.deepEqual([await client.read(), await client.query({})], [expected, { count: expected }]);
  }
  await until(() => watched.at(-1) === expected);
  await assert.rejects(client.write({ extra: 2n ** 64n }), { code: "invalid" });
});

describe("with a server in Node.js", { timeout: TIMEOUT }, () => {
  const serve = async (t, options, machine = list) =>
    connect(t, await listen(t, clients(await start(t, { machine }), options).connect));

  test("`await using` closes a client", async (t) => {
    const client = await serve(t);
    {
      await using scoped = client;
      await scoped.write("milk");
    }
    await assert.rejects(client.read(), { code: "stopped" });
  });

  test("a standalone server does not keep storing the rejections of clients that have closed", async (t) => {
    const store = memory();
    const write = t.mock.method(store, "write");
    const apply = (items, item) => {
      if (item === "late") throw new Rejection("sold out");
      return [...items, item];
    };
    const service = await start(t, { store, machine: { initial: [], apply } });
    const client = await connect(t, await listen(t, clients(service).connect));
    const storesRejection = async () => {
      write.mock.resetCalls();
      await service.write("milk");
      const rows = write.mock.calls.flatMap((call) => [...call.arguments[0].values()]);
      return rows.some((row) => Buffer.from(row ?? []).includes("sold out"));
    };
    await assert.rejects(client.write("late"), /sold out/);
    assert.ok(await storesRejection());
    client.close();
    await until(async () => !(await storesRejection()));
  });

  test("large numbers stay numbers, and an integer that a number would change is refused", async (t) => {
    const client = await serve(t);
    const values = [1_800_000_000_123 * 1e6, 2 ** 60, -1e20, 1e21, "[1152921504606846977]"];
    for (const value of values) await client.write(value);
    await assert.rejects(client.write({ id: 1152921504606846977n }), { code: "invalid", message: /command\.id is/ });
    assert.deepEqual(await client.read(), values);
  });

  test("a result cannot be mutated into the next read", async (t) => {
    const client = await serve(t);
    await client.write({ tags: ["a"] });
    const state = await client.read();
    assert.throws(() => state.pop(), TypeError);
    assert.throws(() => state[0].tags.pop(), TypeError);
    assert.deepEqual(await client.read(), [{ tags: ["a"] }]);
  });

  test("a class travels as its public fields, unless it hides its data", async (t) => {
    class Row {
      text = "a";
      toJSON() {
        return { text: this.text };
      }
    }
    class Money {
      #cents = 5;
      currency = "EUR";
      toJSON() {
        return this.#cents;
      }
    }
    const client = await serve(t, { query: () => [new Row()] });
    await client.write(new Row());
    await client.write(
      new (class {
        text = "b";
      })(),
    );
    await assert.rejects(client.write({ price: new Money() }), /command\.price is a Money/);
    assert.deepEqual(
      [await client.read(), await client.query(null)],
      [[{ text: "a" }, { text: "b" }], [{ text: "a" }]],
    );
  });

  test("parallel reads share few copies of the state, and each has the write before it", async (t) => {
    const server = clients(await start(t));
    let reads = 0;
    let mostReads = 0;
    const url = await listen(t, (socket, request) => {
      const open = new Set();
      socket.on("message", (data) => {
        const { id, ask } = JSON.parse(data);
        if (ask.read) open.add(id);
        reads += Number("read" in ask);
        mostReads = Math.max(mostReads, open.size);
      });
      const send = socket.send.bind(socket);
      socket.send = (text) => open.delete(JSON.parse(text).id) + send(text);
      server.connect(socket, request);
    });
    const client = await connect(t, url);
    const writeAndRead = async (n) => {
      await client.write(n);
      assert.ok((await client.read()).includes(n));
    };
    await Promise.all(Array.from({ length: 40 }, (_, n) => writeAndRead(n)));
    await Promise.all(Array.from({ length: 40 }, () => client.read()));
    assert.deepEqual([mostReads, reads < 50], [1, true]);
  });
});
