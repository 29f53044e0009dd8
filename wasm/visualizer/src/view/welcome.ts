import type { Settings } from "raftbare/simulator";
import { newCluster } from "../engine/acts.js";
import { Run } from "../engine/run.js";
import { isCalm } from "./motion.js";
import { begin, isPlaying, speed } from "./store.js";

/** At this speed, a message is easy to follow, and an election takes a few seconds. */
export const PLAYGROUND_SPEED = 0.05;
const SETTINGS: Partial<Settings> = { seed: 4, latency: [18_000, 24_000], election: [110_000, 400_000] };
/** Simulated times by which the cluster has a leader, and all nodes have the first value. */
const [ELECTED, AGREED] = [500_000, 650_000];

/** The first view: a cluster with a leader, to which the client has just sent a value. */
export function welcome(): void {
  const run = new Run();
  run.act(newCluster(5, SETTINGS));
  run.runTo(ELECTED);
  run.send(run.cluster.leader!, run.nextCommands()[0]!);
  if (isCalm()) run.runTo(AGREED);
  begin(run);
  speed.value = PLAYGROUND_SPEED;
  isPlaying.value = !isCalm();
}
