// `Node` and the codec reuse buffers, and getters read the module's memory. No caller can notice that.
import assert from "node:assert/strict";
import test from "node:test";
import { setImmediate } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { ClusterConfig, Log, LogEntries, Node, decodeMessage, encodeEnvelope, encodeMessage } from "raftbare";
import { Node as SimulatorNode } from "raftbare/simulator";

const MAX = 2n ** 64n - 1n;
const VOTE = { type: "requestVoteReply", from: 2n, term: 1n, seqno: 9n, voteGranted: true };
const OTHER_VOTE = { ...VOTE, from: MAX, voteGranted: false };

/** A message with one command. */
function call() {
  const entries = LogEntries.from({ term: 1n, index: 1n }, [{ type: "command" }]);
  return { type: "appendEntriesCall", from: 1n, term: 1n, seqno: 1n, commitIndex: 1n, entries };
}

function restarted(id, members, index = 1n) {
  return Node.restart(id, 1n, undefined, new Log(new ClusterConfig(members), new LogEntries({ term: 1n, index })));
}

test("encoded bytes belong to the caller", () => {
  const first = encodeMessage(VOTE);
  const second = encodeMessage(OTHER_VOTE);
  assert.deepEqual(decodeMessage(first), VOTE);
  assert.equal(first.buffer.byteLength, first.length);
  structuredClone(first, { transfer: [first.buffer] });
  assert.deepEqual(decodeMessage(second), OTHER_VOTE);
  assert.deepEqual(decodeMessage(encodeMessage(VOTE)), VOTE);
});

test("a payload's getter can encode another value, or throw, after a part has been written", () => {
  const payloadWith = (effect) => {
    const get = () => {
      effect();
      return 3;
    };
    return Object.defineProperty(Uint8Array.of(1, 2, 3), "length", { get });
  };
  const expected = encodeEnvelope(call(), [Uint8Array.of(1, 2, 3)]);
  const nesting = payloadWith(() => assert.deepEqual(decodeMessage(encodeMessage(VOTE)), VOTE));
  assert.deepEqual(encodeEnvelope(call(), [nesting]), expected);

  const throwing = payloadWith(() => assert.fail("half way"));
  assert.throws(() => encodeEnvelope(call(), [throwing]), /half way/);
  assert.deepEqual(decodeMessage(encodeMessage(VOTE)), VOTE);
});

test("the codec does not keep the buffer of a large value", async () => {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc");
  const size = 1 << 26;
  encodeEnvelope(call(), [new Uint8Array(size)]);
  await setImmediate();
  // Buffers are freed in the background, and the second collection waits for that.
  collect();
  collect();
  assert.ok(process.memoryUsage().arrayBuffers < size);
});

test("the limits of one call do not apply to the next", () => {
  const bytes = encodeMessage(call());
  assert.throws(() => decodeMessage(bytes, { entries: 0 }), { name: "DecodeError" });
  assert.equal(decodeMessage(bytes).entries.length, 1);
  assert.throws(() => decodeMessage(new Uint8Array(65_537), { entries: 1 }), /65536/);
});

test("`peers` and `commitIndex` are exact, belong to the caller, and throw after `free()`", () => {
  const node = restarted(5n, { voters: [5n, MAX], newVoters: [0n, 5n, MAX], nonVoters: [2n ** 63n] }, MAX);
  const { peers } = node;
  assert.deepEqual(peers, [0n, 2n ** 63n, MAX]);
  peers.length = 0;
  assert.deepEqual(node.peers, [0n, 2n ** 63n, MAX]);
  assert.equal(node.commitIndex, MAX);
  node.free();
  assert.throws(() => node.peers, /this node was freed/);
  assert.throws(() => node.commitIndex, /this node was freed/);
});

test("a leader's `peers` follow its latest configuration at once", () => {
  const node = Node.start(2n);
  assert.deepEqual(node.peers, []);
  node.createCluster([2n]);
  for (const nonVoters of [[1n, 3n, MAX], [3n], []]) {
    node.drainActions();
    node.proposeConfig(new ClusterConfig({ voters: [2n], nonVoters }));
    assert.equal(node.role, "leader");
    assert.deepEqual(node.peers, nonVoters);
  }
});

test("a short argument can follow a long one", () => {
  const node = Node.start(1n);
  node.handleMessage({ ...call(), from: MAX, term: 1n });
  node.handleMessage({ ...call(), from: 2n, term: 2n });
  assert.equal(node.leaderId, 2n);
});

test("nodes work after the memory has grown, also inside a getter of an argument", () => {
  const node = restarted(1n, { voters: [1n, 2n] });
  assert.deepEqual(node.peers, [2n]);
  const many = Array.from({ length: 200_000 }, (_, index) => BigInt(index));
  node.handleMessage({
    ...call(),
    get from() {
      assert.equal(restarted(0n, { voters: many }).peers.length, many.length - 1);
      return 2n;
    },
  });
  assert.equal(node.leaderId, 2n);
});

test("nodes of two modules can take turns", () => {
  const nodes = [Node.start(1n), SimulatorNode.start(2n)];
  for (const node of nodes) node.createCluster([1n, 2n]);
  assert.deepEqual(nodes[0].peers, [2n]);
  assert.deepEqual(nodes[1].peers, [1n]);
});
