import { Node } from "raftbare";

const ids = [1n, 2n, 3n];
const nodes = new Map(ids.map((id) => [id, Node.start(id)]));
const network = [];

/** Executes the actions of all nodes and delivers their messages, until nothing is left to do. */
function run() {
  do {
    for (const node of nodes.values()) {
      for (const action of node.drainActions()) {
        switch (action.type) {
          case "setElectionTimeout":
            break; // reset the timer of this node
          case "saveCurrentTerm":
            break; // store node.currentTerm and sync
          case "saveVotedFor":
            break; // store node.votedFor and sync
          case "appendLogEntries":
            break; // store action.entries and sync
          case "broadcastMessage":
            for (const to of node.peers) network.push([to, action.message]);
            break;
          case "sendMessage":
            network.push([action.to, action.message]);
            break;
          case "installSnapshot":
            break; // send a snapshot to node action.to
        }
      }
    }
    const [to, message] = network.shift() ?? [];
    nodes.get(to)?.handleMessage(message);
  } while (network.length > 0 || [...nodes.values()].some((node) => !node.actions.isEmpty));
}

const leader = nodes.get(1n);
leader.createCluster(ids);
run();
const position = leader.proposeCommand();
run();
console.log(leader.role, leader.getCommitStatus(position)); // leader committed
