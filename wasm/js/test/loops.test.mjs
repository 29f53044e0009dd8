// The loops around a `Node` that the examples and the reference teach, unchanged, on a disk and a network that fail.
// Their platform is simulated, and has no timers.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, test } from "node:test";
import { setImmediate as nextTask } from "node:timers/promises";
import * as raftbare from "raftbare";
import { cluster, installed, tool } from "./tools.mjs";

const { Node, decodeEntries, decodeEnvelope, decodeMessage, encodeMessage } = raftbare;
const { transformSync } = await tool("esbuild");
const AsyncFunction = (async () => {}).constructor;
const ignore = () => {};
const read = (path) => readFileSync(join(installed, path), "utf8");

/** Runs a module, and returns its variables `names`. `platform` has its globals, and what it imports from Node.js. */
function load(source, names, platform) {
  const silent = { warn: ignore, error: ignore };
  const scope = { ...raftbare, console: silent, setTimeout: ignore, setInterval: ignore, ...platform };
  const body = source.replace(/^import [^;]*;|^export /gm, "");
  return new AsyncFunction(...Object.keys(scope), `${body}\nreturn { ${names} };`)(...Object.values(scope));
}

/** Returns the example in a file's TSDoc that contains `text`, as JavaScript. */
function reference(file, text) {
  const comments = read(`dist/${file}.d.ts`).replace(/^ *\* ?/gm, "");
  const [, code] = [...comments.matchAll(/```ts\n(.*?)```/gs)].find(([block]) => block.includes(text));
  return transformSync(code, { loader: "ts" }).code;
}

/** Waits for all writes, each of which takes one task. */
async function settle() {
  for (let task = 0; task < 20; task += 1) await nextTask();
}

/** Calls an event handler as a browser does: the program outlives an exception. */
function dispatch(handler) {
  try {
    return handler();
  } catch {
    return undefined;
  }
}

/** The surroundings of node 1, which leads. Node 2 replies at once and node 3 never, so a commit needs this disk. */
class World {
  follower = Node.start(2n);
  failsSends = false;
  failsWrites = false;
  sentCount = 0;
  acknowledgedIndex = 0n;
  /** The moment before each append became durable. */
  appends = [];
  /** What the loop has stored, for its next start. */
  saved = new Map();

  static async start(startLoop) {
    const world = new World();
    world.loop = await startLoop(world);
    await settle();
    assert.equal(world.commitIndex, 2n);
    world.appends = [];
    return world;
  }

  get commitIndex() {
    return dispatch(() => this.loop.node.commitIndex) ?? 0n;
  }

  async propose() {
    dispatch(this.loop.propose);
    await settle();
  }

  send = (to, message) => {
    this.sentCount += 1;
    if (to === 3n && this.failsSends) throw new Error("the socket is closed");
    if (to === 3n) return;
    this.follower.handleMessage(message);
    this.acknowledgedIndex = this.follower.log.lastPosition.index;
    for (const { message: reply } of this.follower.drainActions()) {
      if (reply === undefined) continue;
      const deliver = () => dispatch(() => this.loop.receive(reply));
      if (this.loop === undefined) setImmediate(deliver);
      else deliver();
    }
  };

  appendSync = (entries) => {
    if (this.failsWrites) throw new Error("the disk is full");
    const { commitIndex, acknowledgedIndex } = this;
    this.appends.push({ index: entries.lastPosition.index, commitIndex, acknowledgedIndex });
  };

  append = (entries) => nextTask().then(() => this.appendSync(entries));
}

function candidate() {
  const node = Node.start(1n);
  node.createCluster([1n, 2n, 3n]);
  return node;
}

const { startLoop } = await load(read("examples/loop.js"), "startLoop");
const NO_IO = { restartTimer: ignore, saveHardState: ignore, send: ignore, apply: ignore, onStop: ignore };

function startLoopJs({ send, append, saved }) {
  const { currentTerm, votedFor } = saved.get("state") ?? {};
  const node = saved.has("state") ? Node.restart(1n, currentTerm, votedFor, Node.start(1n).log) : candidate();
  const enqueue = startLoop(node, { ...NO_IO, send, append, saveHardState: (state) => saved.set("state", state) });
  return {
    node,
    propose: () => enqueue(() => node.proposeCommand()),
    receive: (message) => enqueue(() => node.handleMessage(message)),
  };
}

async function startReference(world, asynchronousStorage = false) {
  const node = Node.start(1n);
  node.setOptions({ asynchronousStorage });
  let source = reference("action", "function execute") + reference("node-class", "function run");
  let storage = { saveTerm: ignore, saveVote: ignore, append: world.appendSync };
  if (asynchronousStorage) {
    source += `
      function append(entries) { ${reference("node-class", "handleLogPersisted")} }
      function saveTerm() { ${reference("node-class", "handleHardStatePersisted")} }
      const saveVote = saveTerm;`;
    storage = { node, write: world.append, save: () => nextTask() };
  }
  const { run } = await load(source, "run", { ...storage, restartTimer: ignore, send: world.send });
  const input = (method) => (argument) => {
    node[method](argument);
    run(node);
  };
  input("createCluster")([1n, 2n, 3n]);
  return { node, propose: input("proposeCommand"), receive: input("handleMessage") };
}

/** IndexedDB, as far as `tabs.js` uses it. */
function indexedDbOf(world) {
  const request = (result) => {
    const pending = { result };
    queueMicrotask(() => pending.onsuccess());
    return pending;
  };
  const transaction = () => {
    let log;
    const put = (value, key) => {
      world.saved.set(key, value);
      if (key === "log") log = decodeEntries(value);
    };
    const [getAll, getAllKeys] = ["values", "keys"].map((part) => () => request([...world.saved[part]()]));
    const open = { objectStore: () => ({ put, getAll, getAllKeys }) };
    const written = nextTask().then(() => log && world.appendSync(log));
    written.then(() => open.oncomplete?.()).catch(() => open.onabort());
    return open;
  };
  return { open: () => request({ transaction }) };
}

async function startTabsJs(world) {
  const { node, propose, channel } = await load(read("examples/tabs.js"), "node, propose, channel", {
    navigator: { locks: { request: async (_, granted) => granted() } },
    document: { body: {}, forms: [{ add: {} }], querySelectorAll: () => [{}] },
    indexedDB: indexedDbOf(world),
    BroadcastChannel: class {
      postMessage = ({ to, message }) => world.send(to, decodeMessage(message));
    },
  });
  const receive = (message) => channel.onmessage({ data: { to: 1n, message: encodeMessage(message), commands: [] } });
  return {
    node,
    propose: () => propose({ key: randomUUID(), text: "milk" }),
    receive: (message) => queueMicrotask(() => dispatch(() => receive(message))),
  };
}

async function startServerMjs(world) {
  const unused = ["once", "openSync", "closeSync", "fsyncSync", "truncateSync"].map((name) => [name, ignore]);
  const { node, propose, receive } = await load(read("examples/server.mjs"), "node, propose, receive", {
    ...Object.fromEntries(unused),
    process: { env: {}, argv: ["node", "server.mjs", "1"], exit: () => node.free() },
    createServer: () => ({ listen: () => ({ on: ignore }) }),
    readFileSync: () => Buffer.from([...world.saved.values()].join("")),
    writeFileSync(_, line) {
      world.saved.set(world.saved.size, line);
      const { log } = Object.fromEntries(JSON.parse(line));
      if (log) world.appendSync(decodeEntries(Buffer.from(log, "base64")));
    },
    fetch: async (url, { body }) => world.send(BigInt(new URL(url).port - 7000), decodeEnvelope(body).message),
  });
  return {
    node,
    propose: () => propose(`${randomUUID()}milk`),
    receive: (message) => queueMicrotask(() => dispatch(() => receive({ message, payloads: [] }))),
  };
}

for (const { name, start, sendsBeforeWrite = true } of [
  { name: "loop.js", start: startLoopJs },
  { name: "tabs.js", start: startTabsJs },
  { name: "server.mjs", start: startServerMjs },
  { name: "the reference", start: startReference, sendsBeforeWrite: false },
  { name: "the reference with asynchronous storage", start: (world) => startReference(world, true) },
]) {
  describe(name, () => {
    const append = { index: 3n, commitIndex: 2n, acknowledgedIndex: sendsBeforeWrite ? 3n : 2n };

    test("an immediate reply commits nothing before the leader's write is durable", async () => {
      const world = await World.start(start);
      await world.propose();
      assert.deepEqual([world.appends, world.commitIndex], [[append], 3n]);
    });

    test("a failed send is a lost message", async () => {
      const world = await World.start(start);
      world.failsSends = true;
      await world.propose();
      assert.deepEqual([world.appends, world.commitIndex], [[append], 3n]);
    });

    test("a failed write stops the node, even if the disk recovers", async () => {
      const world = await World.start(start);
      world.failsWrites = true;
      await world.propose();
      assert.equal(world.acknowledgedIndex, 3n);
      const { sentCount } = world;
      world.failsWrites = false;
      await world.propose();
      assert.deepEqual([world.appends, world.sentCount], [[], sentCount]);
      assert.ok(world.commitIndex < 3n);
    });
  });
}

/** Returns a leader of nodes 2 and 3 that has committed another entry after this log. */
function rivalAfter(log) {
  const { nodes, run } = cluster(Node);
  nodes.delete(1n);
  for (const id of [2n, 3n]) nodes.set(id, Node.restart(id, 1n, undefined, log));
  nodes.get(2n).handleElectionTimeout();
  run();
  return nodes.get(2n);
}

for (const [name, start] of Object.entries({
  "loop.js": startLoopJs,
  "tabs.js": startTabsJs,
  "server.mjs": startServerMjs,
})) {
  test(`${name}: no leader overwrites the last copy, also after a restart`, async () => {
    const world = await World.start(start);
    const rival = rivalAfter(world.follower.log);
    await world.propose();
    world.follower = rival;
    const contradict = async () => {
      for (let round = 0; round < 3; round += 1) {
        rival.heartbeat();
        const { message } = rival.drainActions().find((action) => action.message);
        world.loop?.receive(message);
        await settle();
      }
    };
    await contradict();
    world.loop = await Promise.resolve(start(world)).catch((error) => assert.match(error.message, /only copy/));
    await contradict();
    assert.deepEqual([world.appends.map(({ index }) => index), rival.matchIndex(1n)], [[3n], 0n]);
  });
}

test("loop.js: the inputs during a write share the next write, and an invalid input is skipped", async () => {
  const world = await World.start(startLoopJs);
  const duringWrite = nextTask();
  world.loop.propose();
  await duringWrite;
  world.loop.receive("not a message");
  for (let count = 0; count < 100; count += 1) world.loop.propose();
  await settle();
  assert.deepEqual([world.appends.map(({ index }) => index), world.commitIndex], [[3n, 103n], 103n]);
});

test("loop.js: a heartbeat during a follower's write does not acknowledge the entry early", async () => {
  const { leader, nodes } = cluster(Node);
  const follower = nodes.get(2n);
  const replies = [];
  let finishWrite;
  const enqueue = startLoop(follower, {
    ...NO_IO,
    send: (_, reply) => replies.push(reply),
    append: () =>
      new Promise((resolve) => {
        finishWrite = resolve;
      }),
  });
  for (const input of ["proposeCommand", "heartbeat"]) {
    leader[input]();
    const { message } = leader.drainActions().find((action) => action.message);
    enqueue(() => follower.handleMessage(message));
    await settle();
  }
  assert.deepEqual(replies, []);
  finishWrite();
  await settle();
  leader.handleMessage(replies[0]);
  assert.equal(leader.commitIndex, 3n);
});

test("loop.js: the only voter applies nothing that it has failed to store", async () => {
  const { leader } = cluster(Node, [1n]);
  const reports = [];
  const report = (value) => reports.push(value);
  const enqueue = startLoop(leader, { ...NO_IO, append: () => Promise.reject("full"), apply: report, onStop: report });
  await settle();
  enqueue(() => leader.proposeCommand());
  await settle();
  assert.deepEqual(reports, [2n, "full"]);
});

test("loop.js: keeps the options of its node, and passes its events on", async () => {
  const [node, events] = [Node.start(1n), []];
  node.setOptions({ neverLeads: true });
  const enqueue = startLoop(node, { ...NO_IO, append: ignore, onEvent: ({ type }) => events.push(type) });
  enqueue(() => node.createCluster([1n]));
  await settle();
  assert.deepEqual([node.clone().options, events[0]], [{ neverLeads: true, events: true }, "becameLeader"]);
});

test("visualizer.js: a leader whose write fails goes down before the replies arrive", async () => {
  const [model] = read("examples/visualizer.js").split("// The rest only draws.");
  const { servers, restart, advance, propose } = await load(model, "servers, restart, advance, propose");
  const roundTrip = () => [400, 400].forEach(advance);
  const [leader, follower] = servers;
  [leader, follower].forEach(restart);
  leader.node.createCluster([1n, 2n, 3n]);
  for (let count = 0; count < 5; count += 1) roundTrip();
  leader.disk.entries.overwrite = () => assert.fail("the disk is full");
  dispatch(() => propose("x = 1"));
  assert.equal(follower.disk.entries.length, 2);
  roundTrip();
  assert.deepEqual([leader.node, follower.disk.entries.length, follower.node.commitIndex], [undefined, 3, 2n]);
});
