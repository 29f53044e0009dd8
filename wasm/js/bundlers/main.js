import { Node } from "raftbare";
import { Node as SameNode } from "raftbare/inline";
import { Cluster } from "raftbare/simulator";

const node = Node.start(1n);
node.createCluster([1n]);
node.drainActions();
globalThis.result = `${node.role} ${Node === SameNode} ${new Cluster({ nodes: 3 }).snapshot().nodes.length}`;
console.log(globalThis.result);
