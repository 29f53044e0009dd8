import { Cluster } from "raftbare/simulator";

const cluster = new Cluster({ nodes: 5, seed: 7 });
cluster.runUntil(1_000_000);
globalThis.result = cluster.leader;
