import { Node } from "raftbare";

const ids = [1n, 2n, 3n];
const nodes = new Map(ids.map((id) => [id, Node.start(id)]));
/** @type {[bigint, import("raftbare").Message][]} */
const network = []; // a queue: no message may reach a node amid its actions

/** Executes the actions of all nodes and delivers their messages, until nothing is left to do. */
function run() {
  do {
    for (const node of nodes.values()) {
      for (const action of node.drainActions()) {
        switch (action.type) {
          case "setElectionTimeout": // reset the timer of this node
            break;
          case "saveCurrentTerm": // store node.currentTerm and sync
            break;
          case "saveVotedFor": // store node.votedFor and sync
            break;
          case "appendLogEntries": // store action.entries and sync
            break;
          case "broadcastMessage":
            for (const to of node.peers) network.push([to, action.message]);
            break;
          case "sendMessage":
            network.push([action.to, action.message]);
            break;
          case "installSnapshot": // send a snapshot to node action.to
            break;
        }
      }
    }
    for (const [to, message] of network.splice(0)) nodes.get(to)?.handleMessage(message);
  } while ([...nodes.values()].some((node) => !node.actions.isEmpty));
}

const [leader] = nodes.values();
leader.createCluster(ids);
run();
const position = leader.proposeCommand();
run();
console.log(leader.role, leader.getCommitStatus(position)); // leader committed
