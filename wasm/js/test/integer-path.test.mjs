// The usual messages enter the module as integers, and all others in the codec's format. Both must have one effect.
import assert from "node:assert/strict";
import { join } from "node:path";
import test from "node:test";
import { pathToFileURL } from "node:url";
import { LogEntries, Node, encodeEntries, encodeMessage } from "raftbare";
import { randomFrom, seedsUpTo } from "./random.mjs";
import { installed } from "./tools.mjs";

const { handleOf } = await import(pathToFileURL(join(installed, "dist/node-class.js")));
const IDS = [1n, 2n, 3n];
const EXTREMES = [0n, 1n, 2n ** 31n, 2n ** 32n, 2n ** 50n, 2n ** 53n + 1n, 2n ** 63n, 2n ** 64n - 1n];

function handleAsBytes(node, message) {
  const handle = handleOf(node);
  handle.put((writer) => writer.message(message));
  assert.ok(handle.raw.handleMessage());
}

/** Returns the message with another number in one field. */
function distorted(message, random) {
  const other = (value) =>
    random(2) === 0 ? EXTREMES[random(EXTREMES.length)] : BigInt.asUintN(64, value + BigInt(random(5) - 2));
  const withOther = (values, names) => {
    const name = names[random(names.length)];
    return { ...values, [name]: other(values[name]) };
  };
  const isCall = message.type === "appendEntriesCall";
  if (random(2) === 0) return withOther(message, ["from", "term", "seqno", ...(isCall ? ["commitIndex"] : [])]);
  if (message.lastPosition) return { ...message, lastPosition: withOther(message.lastPosition, ["term", "index"]) };
  if (!isCall) return message;
  const entries = new LogEntries(withOther(message.entries.prevPosition, ["term", "index"]));
  entries.pushCommands(other(2n));
  return { ...message, entries };
}

/** Takes the actions of a node, and returns them with its state in a form that can be compared. */
function observe(node) {
  const actions = node.drainActions();
  const comparable = actions.map(({ message, entries, ...rest }) => ({
    ...rest,
    message: message && encodeMessage(message),
    entries: entries && encodeEntries(entries),
  }));
  const { role, currentTerm, votedFor, commitIndex, log } = node;
  return { actions, seen: { comparable, role, currentTerm, votedFor, commitIndex, log: encodeEntries(log.entries) } };
}

for (const seed of seedsUpTo(40)) {
  test(`a node gets the same from integers as from bytes (RAFTBARE_SEED=${seed})`, () => {
    const random = randomFrom(seed);
    const twins = new Map(IDS.map((id) => [id, [Node.start(id), Node.start(id)]]));
    const network = [];
    let usualMessages = 0;
    const input = (id, byIntegers, byBytes = byIntegers) => {
      const [node, twin] = twins.get(id);
      byIntegers(node);
      byBytes(twin);
      const { actions, seen } = observe(node);
      assert.deepEqual(seen, observe(twin).seen);
      for (const { type, to, message } of actions) {
        const receivers = type === "broadcastMessage" ? node.peers : type === "sendMessage" ? [to] : [];
        for (const receiver of receivers.filter((id) => twins.has(id))) network.push({ to: receiver, message });
      }
    };
    input(1n, (node) => node.createCluster(IDS));
    for (let step = 0; step < 400; step += 1) {
      const [next] = network.splice(random(Math.min(network.length, 2)), 1);
      const leader = IDS.find((id) => twins.get(id)[0].role === "leader");
      if (next === undefined && leader !== undefined) input(leader, (node) => node.proposeCommand());
      else if (next === undefined) input(IDS[random(3)], (node) => node.handleElectionTimeout());
      else {
        // An extreme number can end all progress, so the cluster first works for a while.
        const message = step > 100 && random(8) === 0 ? distorted(next.message, random) : next.message;
        if (message.type === "appendEntriesReply" || message.entries?.hasOnlyCommands) usualMessages += 1;
        input(
          next.to,
          (node) => node.handleMessage(message),
          (twin) => handleAsBytes(twin, message),
        );
      }
    }
    assert.ok(usualMessages > 50, `${usualMessages}`);
  });
}
