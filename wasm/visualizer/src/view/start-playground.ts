import type { Settings } from "raftbare/simulator";
import { newCluster } from "../engine/new-cluster.js";
import { Run } from "../engine/run.js";
import { prefersReducedMotion } from "./motion.js";
import { begin, isPlaying } from "./store.js";

const SETTINGS: Partial<Settings> = { seed: 4, latency: [18_000, 24_000], election: [110_000, 400_000] };
/** With this seed, the cluster has a leader by this time. */
const ELECTED_BY_US = 500_000;
/** By this time, all nodes have applied the first command. */
const APPLIED_BY_US = 650_000;

/** The first view: a cluster with a leader, to which the client has just sent a value. */
export function startPlayground(): void {
  const run = new Run();
  run.act(newCluster(5, SETTINGS));
  run.runTo(ELECTED_BY_US);
  run.send(run.cluster.leader!, run.nextCommands()[0]!);
  if (prefersReducedMotion()) run.runTo(APPLIED_BY_US);
  begin(run);
  isPlaying.value = !prefersReducedMotion();
}
