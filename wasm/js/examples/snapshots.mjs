// Four nodes in one process that add numbers: a snapshot shortens the log, and node 4 replaces node 3.
import { fail } from "node:assert";
import { LogEntries, LogPosition, Node, formatPosition } from "raftbare";

/**
 * @typedef {{ position: LogPosition, config: import("raftbare").ClusterConfig, sum: number }} Snapshot
 * @typedef {{ node: Node, entries: LogEntries, sum: number, applied: bigint, snapshot?: Snapshot }} Server
 */

const servers = new Map();
for (const id of [1n, 2n, 3n, 4n]) {
  // `entries` and `snapshot` are what a server stores. To restart: `new Log(snapshot.config, entries)`.
  servers.set(id, { node: Node.start(id), entries: new LogEntries(LogPosition.ZERO), sum: 0, applied: 0n });
}
const commands = new Map(); // numbers by position; see `server.mjs` for how to store them and send them along
/** @type {[bigint, import("raftbare").Message | Snapshot][]} */
const network = []; // a queue: no message may reach a node amid its actions

/** Shortens the log of a server. Do this now and then, for example after every 10,000 commands. */
function takeSnapshot(/** @type {Server} */ server) {
  const { position, config } = server.node.log.getPositionAndConfig(server.applied) ?? fail("not in the log");
  storeSnapshot(server, { position, config, sum: server.sum });
  server.node.handleSnapshotInstalled(position, config); // now you can delete the commands up to `position`
}

/** Takes a snapshot from a leader that no longer has the log entries which this server needs. */
function receiveSnapshot(/** @type {Server} */ server, /** @type {Snapshot} */ snapshot) {
  const { position, config, sum } = snapshot;
  if (position.index <= server.applied) return; // it came late
  storeSnapshot(server, snapshot);
  if (server.node.handleSnapshotInstalled(position, config)) Object.assign(server, { sum, applied: position.index });
}

/** Stores a snapshot and the log after it, both in one step. Sync the disk before you return. */
function storeSnapshot(/** @type {Server} */ server, /** @type {Snapshot} */ snapshot) {
  server.snapshot = snapshot;
  server.entries = server.entries.since(snapshot.position) ?? new LogEntries(snapshot.position);
}

function execute(/** @type {Server} */ server) {
  const { node } = server;
  for (const action of node.drainActions()) {
    switch (action.type) {
      case "setElectionTimeout": // reset the timer of this node
        break;
      case "saveCurrentTerm": // store node.currentTerm and sync
        break;
      case "saveVotedFor": // store node.votedFor and sync
        break;
      case "appendLogEntries":
        server.entries.overwrite(action.entries); // and sync
        break;
      case "broadcastMessage":
        for (const to of node.peers) network.push([to, action.message]);
        break;
      case "sendMessage":
        network.push([action.to, action.message]);
        break;
      case "installSnapshot":
        network.push([action.to, server.snapshot ?? fail("no snapshot")]);
        break;
    }
  }
  while (server.applied < node.commitIndex) {
    server.applied += 1n;
    const position = { term: server.entries.getTerm(server.applied) ?? fail("not in the log"), index: server.applied };
    server.sum += commands.get(formatPosition(position)) ?? 0;
  }
}

/** Executes the actions of all nodes and delivers their messages, until nothing is left to do. */
function run() {
  do {
    servers.forEach(execute);
    for (const [to, message] of network.splice(0)) {
      if ("type" in message) servers.get(to).node.handleMessage(message);
      else receiveSnapshot(servers.get(to), message);
    }
  } while ([...servers.values()].some(({ node }) => !node.actions.isEmpty));
}

const leader = servers.get(1n);
leader.node.createCluster([1n, 2n, 3n]);
run();
for (const number of [5, 7, 30]) commands.set(formatPosition(leader.node.proposeCommand()), number);
run();
takeSnapshot(leader);
leader.node.proposeConfig(leader.node.config.toJointConsensus([4n], [3n]));
run();
const read = leader.node.readIndex();
run();
console.log(leader.node.readStatus(read).type, leader.sum); // ready 42
console.log(`${leader.node.config}`, servers.get(4n).sum); // {1,2,4} 42
