/**
 * The simulator of Raft clusters, its checker, and the same API as `raftbare`.
 *
 * @packageDocumentation
 */
export * from "../api.js";
export { Checker, type Stored } from "./checker.js";
export * from "./cluster/index.js";
export { SimulatorNode as Node, SimulatorNode as RaftNode } from "./node-class.js";
export {
  parseAction,
  parseConfig,
  parseEntries,
  parseLog,
  parseMessage,
  parsePayload,
  parsePosition,
} from "./notation.js";
export { FLAWS, type Flaw, LATE_FLAWS, type LateFlaw, type SimulationOptions } from "./options.js";
export type { Failure, NodeSummary, Outline, Played, Recorded, ServerOutline } from "./played.js";
export { ScriptWorld } from "./script.js";
export { type Counts, type PendingEvent, type Rough, Simulation } from "./simulation.js";
export type { Report, ScriptEvent } from "./script-event.js";
export type { Flying, NodeState, Payload, ServerState, Violation, WitnessRecord, Write } from "./state.js";
