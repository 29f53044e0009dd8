import { Node } from "raftbare";
import { Node as FileNode } from "raftbare/file";
import { Node as InlineNode } from "raftbare/inline";
import { Service, memory, messagePort } from "raftbare/service";
import { Simulation } from "raftbare/simulator/file";

function lead(Node) {
  const node = Node.start(1n);
  node.createCluster([1n]);
  node.drainActions();
  return node.role;
}

const roles = [lead(Node), Node === InlineNode && Node === FileNode];
const hash = (() => {
  const world = Simulation.rough(3n);
  world.run(2_000);
  return `${world.traceHash}`;
})();

const machine = { initial: 0, apply: (sum, add) => sum + add };
const service = await Service.start({ id: 1, firstNodes: [1], store: memory(), transport: messagePort({}), machine });
const sum = await service.write(2);

const worker = new Worker(new URL("./worker.js", import.meta.url), { type: "module" });
worker.onmessage = ({ data }) => {
  globalThis.result = { roles, hash, sum, worker: data };
};
