import { Cluster } from "raftbare/simulator";

const cluster = new Cluster({ nodes: 5, seed: 7 });
cluster.runUntil(1_000_000); // one simulated second
console.log(cluster.leader); // 2
cluster.propose("x = 1");
cluster.runUntil(1_100_000); // time to replicate the command
cluster.crash(2);
cluster.runUntil(2_000_000); // now there is another leader
for (const { id, role, log } of cluster.snapshot().nodes) console.log(id, role, log[2].command); // all have x = 1

cluster.seek(500_000); // back in time
cluster.fork().crash(1); // a copy with the same past, and a future of its own
