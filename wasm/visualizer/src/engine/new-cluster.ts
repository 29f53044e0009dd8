import { Cluster, type ClusterOptions } from "raftbare/simulator";

/** The lines that start a cluster of `size` voters. */
export function newCluster(size: number, options: Partial<ClusterOptions> = {}): string[] {
  return new Cluster({ ...options, nodes: size }).toScript().trimEnd().split("\n");
}

/** Makes the last node a witness, and gives the servers stable leadership, as real ones have. */
export const WITH_WITNESS: Partial<ClusterOptions> = {
  witnesses: 1,
  nodeOptions: { stableLeadership: { silentTimeouts: 8 } },
};
