/** A cluster with a clock, for pages that show Raft. */
export type { CrashPoint } from "./acts.js";
export { MOST_NODES } from "./arguments.js";
export { Cluster, type ClusterOptions } from "./cluster.js";
export type { ClusterEvent, StoredPart } from "./events.js";
export type { SimulatedEntry, SimulatedMembers } from "./log.js";
export { type Flight, type MessageKind, type SimulatedMessage, messageKind } from "./message.js";
export type { Observer } from "./run.js";
export type { Settings } from "./settings.js";
export type { ClusterSnapshot, SimulatedNode } from "./snapshot.js";
export type { Broken, ClusterState, DiskWork, Timer } from "./state.js";
export type { Step } from "./step.js";
