// No input can poison a node: whatever is thrown at it, it either takes or refuses with a RangeError, TypeError or
// DecodeError, and goes on as before.
import assert from "node:assert/strict";
import test from "node:test";
import * as api from "raftbare";
import { cluster } from "./tools.mjs";

const { ClusterConfig, LogEntries, LogPosition, Node } = api;
const fails = (name) => {
  throw new Error(`thrown by a getter: ${name}`);
};
const hostile = {
  nothing: undefined,
  null: null,
  number: 1,
  NaN: NaN,
  infinity: Infinity,
  negative: -1,
  fraction: 0.5,
  text: "1",
  symbol: Symbol("1"),
  true: true,
  function: () => 1n,
  object: {},
  array: [1n],
  date: new Date(0),
  "a negative bigint": -1n,
  "2^64": 2n ** 64n,
  "2^64 + 5": 2n ** 64n + 5n,
  "a large bigint": 2n ** 4_000n,
  getter: {
    get type() {
      return fails("type");
    },
    get term() {
      return fails("term");
    },
    get from() {
      return fails("from");
    },
  },
  proxy: new Proxy(
    {},
    { get: (_, name) => fails(String(name)), has: () => fails("has"), getPrototypeOf: () => fails("prototype") },
  ),
  revoked: (() => {
    const { proxy, revoke } = Proxy.revocable({}, {});
    revoke();
    return proxy;
  })(),
  "an endless list": {
    *[Symbol.iterator]() {
      yield 1n;
      fails("iterator");
    },
  },
};
const MAX = 2n ** 64n - 1n;
const good = {
  requestVoteCall: { type: "requestVoteCall", from: 2n, term: 1n, seqno: 1n, lastPosition: LogPosition.ZERO },
  requestVoteReply: { type: "requestVoteReply", from: 2n, term: 1n, seqno: 1n, voteGranted: true },
  appendEntriesCall: {
    type: "appendEntriesCall",
    from: 2n,
    term: 1n,
    seqno: 1n,
    commitIndex: 0n,
    entries: new LogEntries(LogPosition.ZERO),
  },
  appendEntriesReply: { type: "appendEntriesReply", from: 2n, term: 1n, seqno: 1n, lastPosition: LogPosition.ZERO },
};

/** All inputs of a node, with each argument that must be rejected. */
function* refused(value) {
  yield (node) => node.handleMessage(value);
  yield (node) => node.createCluster(value);
  yield (node) => node.createCluster([value]);
  yield (node) => node.proposeConfig(value);
  yield (node) => node.handleSnapshotInstalled(value, new ClusterConfig());
  yield (node) => node.handleSnapshotInstalled(LogPosition.ZERO, value);
  yield (node) => node.handleSnapshotInstalled({ term: value, index: 0n }, new ClusterConfig());
  yield (node) => node.handleSnapshotInstalled({ term: 0n, index: value }, new ClusterConfig());
  yield (node) => node.getCommitStatus(value);
  yield (node) => node.getCommitStatus({ term: 1n, index: value });
  yield (node) => node.readStatus(value);
  yield (node) => node.matchIndex(value);
  yield (node) => node.hasLostTail(value);
  yield (node) => node.hasVoteFrom(value);
  yield (node) => node.transferLeadership(value);
  yield (node) => node.handleLogPersisted(value);
  yield (node) => node.handleLogPersisted({ term: 1n, index: value });
  yield (node) => node.handleHardStatePersisted(value, undefined);
  yield () => Node.start(value);
  yield (node) => Node.restart(value, 0n, undefined, node.log);
  yield (node) => Node.restart(1n, value, undefined, node.log);
  yield () => Node.restart(1n, 0n, undefined, value);
  for (const message of Object.values(good)) {
    for (const field of Object.keys(message)) yield (node) => node.handleMessage({ ...message, [field]: value });
  }
  yield (node) => node.log.entries.push(value);
  yield (node) => node.log.entries.push({ type: "term", term: value });
  yield (node) => node.log.entries.push({ type: "clusterConfig", config: value });
  yield (node) => node.log.getPositionAndConfig(value);
  yield (node) => node.config.contains(value);
  yield () => new LogEntries(value);
  yield () => new ClusterConfig({ voters: [value] });
  yield () => api.encodeMessage(value);
  yield () => api.decodeMessage(value);
}

test("hundreds of wrong inputs are refused, and change nothing", () => {
  const { leader, run } = cluster(Node);
  const before = `${leader}`;
  let tried = 0;
  for (const [name, value] of Object.entries(hostile)) {
    for (const use of refused(value)) {
      // Sometimes valid: a vote that is granted, a list of one, no restriction of a missing list.
      if (value === true && `${use}`.includes("[field]: value")) continue;
      if (name === "array" && `${use}`.includes("createCluster(value)")) continue;
      assert.throws(
        () => use(leader),
        (error) => {
          const isOwn = error instanceof TypeError || error instanceof RangeError;
          return isOwn || /thrown by a getter/.test(error.message);
        },
        `${name}: ${use}`,
      );
      assert.equal(`${leader}`, before, `${name}: ${use}`);
      assert.equal(leader.actions.isEmpty, true);
      tried += 1;
    }
  }
  assert.ok(tried > 800, `${tried}`);
  const position = leader.proposeCommand();
  run();
  assert.equal(leader.getCommitStatus(position), "committed");
  leader.free();
});

test("numbers at the ends of their range are taken", () => {
  for (const number of [0n, 1n, MAX - 1n, MAX]) {
    for (const message of Object.values(good)) {
      for (const field of ["from", "term", "seqno"]) {
        const { leader, run } = cluster(Node);
        leader.handleMessage({ ...message, [field]: number });
        run();
        leader.handleElectionTimeout();
        run();
        assert.equal(leader.id, 1n);
        leader.free();
      }
    }
    const node = Node.start(number);
    assert.equal(node.id, number);
    node.createCluster([number, MAX]);
    node.getCommitStatus({ term: number, index: number });
    node.matchIndex(number);
    node.free();
  }
});

/** Returns the bytes of a message that is close to the state of a node, in half of the cases with a random byte. */
function garbage(node, random) {
  const near = (number) => BigInt(Math.max(0, Number(number) + random(4) - 2));
  const last = node.log.lastPosition;
  const term = near(node.currentTerm);
  const position = random(2) === 0 ? last : { term: near(last.term), index: near(last.index) };
  const config = new ClusterConfig({ voters: [BigInt(1 + random(3)), BigInt(2 + random(3))] });
  const entries = new LogEntries(position);
  if (term > position.term) entries.push({ type: "term", term });
  for (let left = random(3); left > 0; left -= 1) {
    entries.push(random(4) === 0 ? { type: "clusterConfig", config } : { type: "command" });
  }
  const bytes = api.encodeMessage({
    type: Object.keys(good)[random(4)],
    from: BigInt(random(5)),
    term,
    seqno: BigInt(random(100)),
    lastPosition: position,
    voteGranted: random(2) === 0,
    commitIndex: near(node.commitIndex),
    entries,
  });
  if (random(2) === 0) bytes[random(bytes.length)] = random(256);
  return bytes;
}

/** Checks that a node follows a new leader that makes it the only voter, and then leads and commits by itself. */
function assertWorks(node) {
  const term = node.currentTerm + 1n;
  const entries = new LogEntries(node.log.lastPosition);
  entries.push({ type: "term", term });
  entries.push({ type: "clusterConfig", config: new ClusterConfig({ voters: [node.id] }) });
  const commitIndex = entries.lastPosition.index;
  node.handleMessage({ ...good.appendEntriesCall, term, commitIndex, entries });
  assert.deepEqual([node.role, node.currentTerm, node.commitIndex], ["follower", term, commitIndex], `${node}`);
  node.drainActions();
  node.handleElectionTimeout();
  node.drainActions();
  const position = node.proposeCommand();
  node.drainActions();
  assert.deepEqual([node.role, node.getCommitStatus(position)], ["leader", "committed"], `${node}`);
}

test("any sequence of decoded garbage leaves a node that works", (t) => {
  let state = 1n;
  const random = (end) => {
    state = BigInt.asUintN(64, state * 6364136223846793005n + 1442695040888963407n);
    return Number(state >> 33n) % end;
  };
  let [decoded, changes] = [0, 0];
  for (let sequence = 0; sequence < 100; sequence += 1) {
    const { leader: node, run } = cluster(Node);
    for (let input = 0; input < 50; input += 1) {
      const [bytes, before] = [garbage(node, random), `${node}`];
      try {
        node.handleMessage(api.decodeMessage(bytes));
        decoded += 1;
      } catch (error) {
        assert.ok(error instanceof api.DecodeError, error);
      }
      if (`${node}` !== before) changes += 1;
      if (random(10) === 0) node.handleElectionTimeout();
    }
    run();
    assertWorks(node);
  }
  const counts = `of 5000 inputs, ${decoded} reach the node, and ${changes} change it`;
  t.diagnostic(counts);
  assert.ok(decoded > 3_000 && decoded < 5_000 && changes > 500, counts);
});

test("structured clones are refused with a hint", () => {
  const clone = structuredClone(good.requestVoteCall);
  cluster(Node).leader.handleMessage(clone);
  assert.throws(
    () => cluster(Node).leader.handleMessage({ ...good.appendEntriesCall, entries: {} }),
    /structured clone/,
  );
  const { leader } = cluster(Node);
  assert.throws(() => Node.restart(1n, 1n, 1n, structuredClone(leader.log)), /structured clone.*encodeEntries/);
  assert.throws(() => leader.proposeConfig(structuredClone(leader.config)), /structured clone.*encodeConfig/);
});

test("a refused proposal returns `LogPosition.INVALID` itself", () => {
  const follower = cluster(Node).nodes.get(2n);
  assert.equal(follower.proposeCommand(), LogPosition.INVALID);
  assert.equal(follower.proposeConfig(follower.config), LogPosition.INVALID);
  assert.equal(follower.createCluster([2n]), LogPosition.INVALID);
});

test("what is too large is refused before it reaches the module", () => {
  const node = Node.start(1n);
  const voters = Array.from({ length: 300_000 }, (_, at) => BigInt(at) << 40n);
  const large = new ClusterConfig({ voters });
  const entries = new LogEntries(LogPosition.ZERO);
  for (let at = 0; at < 12; at += 1) entries.push({ type: "clusterConfig", config: large });
  assert.throws(() => node.handleMessage({ ...good.appendEntriesCall, entries }), /at most 16777216 bytes/);
  assert.equal(`${node}`, "1 follower t0 vote - commit 0 snapshot {} log 0/0[]");
});
