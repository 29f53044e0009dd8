// A benchmark, which `cargo xtask npm --measure` runs: the processor time of a commit by three `Node`s in one thread.
//
// node node-times.mjs [DIRECTORY...]
//
// Each directory holds another unpacked version of the package. The versions take turns, so that the machine's load
// affects them alike.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";

const IDS = [1n, 2n, 3n];
const ROUNDS = 15;
const COMMITS_PER_ROUND = 5_000;
const PAYLOAD = new Uint8Array(100);

/** What happens to a message on its way. As bytes, each command has a payload. */
const TRANSPORTS = {
  objects: () => ({ send: (message) => message, receive: (message) => message }),
  bytes: ({ encodeEnvelope, decodeEnvelope }) => ({
    send: (message) => encodeEnvelope(message, payloadsOf(message)),
    receive: (bytes) => decodeEnvelope(bytes).message,
  }),
};

function payloadsOf(message) {
  if (message.type !== "appendEntriesCall") return [];
  return [...message.entries].filter((entry) => entry.type === "command").map(() => PAYLOAD);
}

/** Three nodes without storage, whose messages arrive in order. */
class Cluster {
  #nodes;
  #leader;
  #transport;

  constructor({ Node }, transport) {
    this.#nodes = new Map(IDS.map((id) => [id, Node.start(id)]));
    this.#leader = this.#nodes.get(IDS[0]);
    this.#transport = transport;
    this.#leader.createCluster(IDS);
    this.#settle();
  }

  commit() {
    const { index } = this.#leader.proposeCommand();
    assert.equal(this.#settle(), index);
  }

  /** Delivers messages until none is left, and returns the leader's commit index. */
  #settle() {
    const queue = [];
    let commitIndex = this.#finishTurn(this.#leader, queue);
    for (const { to, packet } of queue) {
      const node = this.#nodes.get(to);
      node.handleMessage(this.#transport.receive(packet));
      const committed = this.#finishTurn(node, queue);
      if (node === this.#leader) commitIndex = committed;
    }
    return commitIndex;
  }

  /** Does what a loop does after each input: sends the messages, and reads the commit index. */
  #finishTurn(node, queue) {
    for (const action of node.drainActions()) {
      if (action.type !== "sendMessage" && action.type !== "broadcastMessage") continue;
      const packet = this.#transport.send(action.message);
      const receivers = action.type === "sendMessage" ? [action.to] : node.peers;
      for (const to of receivers) queue.push({ to, packet });
    }
    return node.commitIndex;
  }
}

/** Returns the microseconds per commit, including the threads of the garbage collector. */
function timeRound(cluster) {
  const start = process.cpuUsage();
  for (let left = COMMITS_PER_ROUND; left > 0; left -= 1) cluster.commit();
  const { user, system } = process.cpuUsage(start);
  return (user + system) / COMMITS_PER_ROUND;
}

const versions = new Map([["this package", await import("raftbare")]]);
for (const directory of process.argv.slice(2)) {
  const entry = createRequire(resolve(directory, "package.json")).resolve("raftbare");
  versions.set(directory, await import(pathToFileURL(entry)));
}

console.log(`Three nodes in Node.js ${process.versions.node}, the median of ${ROUNDS} rounds:`);
for (const [kind, transportOf] of Object.entries(TRANSPORTS)) {
  const runs = [...versions].map(([name, api]) => ({ name, cluster: new Cluster(api, transportOf(api)), times: [] }));
  for (let round = 0; round < ROUNDS; round += 1) {
    for (const { cluster, times } of runs) times.push(timeRound(cluster));
  }
  for (const { name, times } of runs) {
    const median = times.toSorted((a, b) => a - b)[ROUNDS >> 1];
    console.log(`${kind}, ${name}: ${median.toFixed(1)} µs per commit, ${Math.round(1e6 / median)} commits per second`);
  }
}
