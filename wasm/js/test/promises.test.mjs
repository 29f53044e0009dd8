// The promises that every network client keeps, on real servers that are killed, frozen and cut off.
import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { startCluster } from "./tally-cluster.mjs";
import { here, linkTool, until } from "./tools.mjs";

linkTool("ws");
const RUST = { command: [process.env.RAFTBARE_TALLY], isRust: true };
const NODE = { command: [process.execPath, join(here, "tally.mjs")], isRust: false };
const PAIRS = {
  "Rust client": { client: RUST, server: RUST },
  "JavaScript client, Rust servers": { client: NODE, server: RUST },
  "JavaScript client, Node.js servers": { client: NODE, server: NODE },
};

const WATCH = { watch: {} };
const SUBSCRIBE = { subscribe: {} };
/** For the promises that the global `WebSocket` of Node.js cannot keep, as `ClientOptions` says. */
const WS = { prefersWs: true };
const NOT_APPLIED = ["invalid", "busy"];
/** A node ends a long poll after this time, and a client gives up on the poll 10 s later. */
const POLL_MS = 20_000;
const needsUnix = process.platform === "win32" && "needs signals";
const needsLinux = process.platform !== "linux" && "needs /proc";
const needsLong = process.env.RAFTBARE_LONG === undefined && "needs RAFTBARE_LONG";

const times = (length, make) => Array.from({ length }, make);
const reach = (count, ...watches) => until(() => watches.every((results) => results.at(-1)?.count === count));

/** The limit allows for failovers on a busy machine, but not for a connection for each call. */
const assertFewConnections = ({ connections }) => assert.ok(connections() < 100, `${connections()} connections`);

async function assertWithin(limitMs, action) {
  const startMs = performance.now();
  await action();
  const tookMs = Math.round(performance.now() - startMs);
  assert.ok(tookMs < limitMs, `took ${tookMs} ms`);
}

/** The row for a client that only follows these `calls`, and whose node gets a `fault`. */
const leaves = (fault, calls) => async (cluster) => {
  const caller = await cluster.connect({ state: calls.includes(SUBSCRIBE) });
  const watches = calls.map((call) => caller.follow(call));
  await cluster.write();
  await reach(1, ...watches);
  cluster[fault](cluster.current());
  await cluster.write();
  await assertWithin(POLL_MS, () => reach(2, ...watches));
};

/** Each row gets a cluster of its own, with three nodes unless it has a `size`. The slowest rows come first. */
const ROWS = {
  "a result that depends on the clock arrives without a write": {
    size: 1,
    async run(cluster, { server }) {
      const caller = await cluster.connect();
      const results = caller.follow({ watch: { dueMs: Date.now() + 3_000 } });
      // Nodes in Rust evaluate again at the next poll, and nodes in Node.js every 2 s.
      await assertWithin(server.isRust ? 2 * POLL_MS : POLL_MS, () => until(() => results.at(-1)?.overdue));
    },
  },
  "a watch leaves a frozen node": { skip: needsUnix, run: leaves("freeze", [WATCH]) },
  "an idle subscription leaves a frozen node": { skip: needsUnix, run: leaves("freeze", [SUBSCRIBE]) },
  "a watch and a subscription leave an isolated node": { run: leaves("isolate", [WATCH, SUBSCRIBE]) },
  "a failed connection names its cause": {
    size: 1,
    async run({ nodes, members: [{ clientPort }], connect }) {
      await nodes.kill(1);
      await assert.rejects(connect({ addresses: [`127.0.0.1:${clientPort}`], timeoutMs: 3_000, ...WS }), /refused/i);
    },
  },
  "a watch never goes back at a node that lags": {
    async run(cluster) {
      const caller = await cluster.connect();
      const results = caller.follow(WATCH);
      await reach(0, results);
      const lagging = cluster.members[cluster.current().id % 3];
      const before = lagging.clientLink.connections;
      cluster.isolate(lagging);
      await cluster.write();
      await reach(1, results);
      for (const member of cluster.members) if (member !== lagging) member.clientLink.cut();
      await until(() => lagging.clientLink.connections > before);
      await sleep(1_000); // The time for a stale result to arrive.
      cluster.heal();
      await cluster.write();
      await reach(2, results);
      assert.deepEqual(results, [{ count: 0 }, { count: 1 }, { count: 2 }]);
    },
  },
  "each write counts once through a kill, and no watch misses the last change": {
    async run(cluster) {
      const caller = await cluster.connect({ state: true });
      const calls = [WATCH, { watch: { isShuffled: true } }, SUBSCRIBE];
      const watches = calls.map((call) => caller.follow(call));
      for (let round = 1; round <= 10; round += 1) {
        const writes = times(10, () => caller.call({ write: {} }));
        if (round === 5) await cluster.nodes.kill(cluster.current().id);
        assert.deepEqual(await Promise.all(writes), Array(10).fill({}));
        await assertWithin(POLL_MS, () => reach(10 * round, ...watches));
      }
    },
  },
  "a write whose retry is refused is not reported as not applied": {
    async run(cluster) {
      // The second node gets a lower limit. It is isolated, because a leader's limit would hold for the first attempt too.
      const second = cluster.members[1];
      await cluster.nodes.kill(second.id);
      second.maxCommand = 10_000;
      cluster.isolate(second);
      second.clientLink.cut();
      await cluster.nodes.start(second.id);
      const caller = await cluster.connect();
      await caller.call({ write: {} });
      const { clientLink } = cluster.current();
      clientLink.delayMs = Infinity;
      const write = caller.call({ write: { padding: "x".repeat(100_000) } });
      await until(async () => (await cluster.count()) === 2);
      second.clientLink.heal();
      clientLink.cut();
      const { code, message } = await write;
      assert.ok(!NOT_APPLIED.includes(code), message);
      assert.equal(await cluster.count(), 2);
    },
  },
  "a write whose answer cannot be sent is not reported as not applied": {
    size: 1,
    async run(cluster) {
      const caller = await cluster.connect();
      const { code, message } = await caller.call({ write: { hasTupleKeys: true } });
      assert.ok(!NOT_APPLIED.includes(code), message);
      assert.equal(await cluster.count(), 1);
    },
  },
  "a command of 3 MB is refused as too long": {
    size: 1,
    async run(cluster) {
      const caller = await cluster.connect({ timeoutMs: 30_000 });
      const { code, message } = await caller.call({ write: { padding: "x".repeat(3_000_000) } });
      assert.equal(code, "invalid", message);
      assert.match(message, /long/);
      assert.equal(await cluster.count(), 0);
    },
  },
  "300 watches get their values, in JavaScript on few connections": {
    size: 1,
    async run(cluster, { client }) {
      const caller = await cluster.connect();
      const watches = times(300, () => caller.follow(WATCH));
      await reach(0, ...watches);
      await cluster.write();
      await reach(1, ...watches);
      if (!client.isRust) assertFewConnections(cluster);
    },
  },
  "a process exits after it has closed its client beside a frozen node": {
    size: 1,
    skip: needsUnix,
    async run(cluster) {
      const caller = await cluster.connect(WS);
      await reach(0, caller.follow(WATCH));
      cluster.freeze(cluster.current());
      // ws waits 30 s for the response to a close frame.
      await assertWithin(20_000, async () => assert.equal(await caller.close(), 0));
    },
  },
  "a watch is quiet although its result has other bytes each time": {
    size: 1,
    async run(cluster) {
      const caller = await cluster.connect();
      const startMs = performance.now();
      const results = caller.follow({ watch: { isShuffled: true } });
      await reach(0, results);
      await sleep(4_000);
      assert.ok(results.length < 3 + (performance.now() - startMs) / 1_000, `${results.length} results`);
    },
  },
};

/** These rows would disturb the others, or be disturbed by them. */
const SOLITARY_ROWS = {
  "a short timeout holds for a call, but not for the connection": {
    size: 1,
    async run({ members: [{ clientLink }], connect }) {
      clientLink.delayMs = 100;
      const caller = await connect({ timeoutMs: 50 });
      // The response comes before a client would try another node.
      clientLink.delayMs = 1_800;
      assert.equal((await caller.call({ query: {} })).code, "timed-out");
    },
  },
  "ten watches back off in an outage, and resume after it": {
    size: 1,
    async run(cluster) {
      const caller = await cluster.connect();
      const watches = times(10, () => caller.follow(WATCH));
      await reach(0, ...watches);
      await cluster.nodes.kill(1);
      await sleep(2_000);
      const [before, startMs] = [cluster.connections(), performance.now()];
      await sleep(3_000);
      const rate = ((cluster.connections() - before) * 1_000) / (performance.now() - startMs);
      assert.ok(rate < 30, `${rate} connections a second`);
      await cluster.nodes.start(1);
      await cluster.write();
      await reach(1, ...watches);
    },
  },
  "a burst of 10,000 writes is a queue, within half of 1,024 files": {
    skip: needsLinux || needsLong,
    async run(cluster, { client }) {
      const wrapper = ["sh", "-c", 'ulimit -n 1024 && exec "$@"', "sh"];
      const caller = await cluster.connect({ wrapper, timeoutMs: 10_000 });
      const idle = caller.openFiles();
      let peak = 0;
      const sampler = setInterval(() => {
        peak = Math.max(peak, caller.openFiles() - idle);
      }, 50);
      // These commands are so slow that the burst outlasts its timeout on every machine.
      const results = await Promise.all(times(10_000, () => caller.call({ write: { sleepMs: 2 } })));
      clearInterval(sampler);
      const confirmed = results.filter(({ code }) => code === undefined).length;
      const refused = results.filter(({ code }) => NOT_APPLIED.includes(code)).length;
      const count = await cluster.count();
      assert.ok(confirmed > 0 && confirmed <= count && count <= 10_000 - refused, `${[confirmed, count, refused]}`);
      assert.ok(peak <= 512, `${peak} more open files`);
      if (!client.isRust) assertFewConnections(cluster);
    },
  },
  "a peak of 200 queries passes, while further queries keep coming": {
    size: 1,
    skip: needsLong,
    async run(cluster, { client }) {
      const caller = await cluster.connect({ timeoutMs: 10_000 });
      const query = () => caller.call({ query: { sleepMs: 50 } });
      let streak = 0;
      const steady = setInterval(async () => {
        const { code } = await query();
        streak = code === undefined ? streak + 1 : 0;
      }, 100);
      try {
        await Promise.all(times(200, query));
        streak = 0;
        await until(() => streak >= 100);
      } finally {
        clearInterval(steady);
      }
      if (!client.isRust) assertFewConnections(cluster);
    },
  },
};

function runRows(rows) {
  for (const [promise, { size = 3, skip = false, run }] of Object.entries(rows)) {
    for (const [name, pair] of Object.entries(PAIRS)) {
      test(`${promise}: ${name}`, { skip, timeout: 240_000 }, async (t) =>
        run(await startCluster(t, pair, size), pair),
      );
    }
  }
}

describe("rows that mostly wait", { concurrency: 12 }, () => runRows(ROWS));
describe("rows that run alone", () => runRows(SOLITARY_ROWS));
