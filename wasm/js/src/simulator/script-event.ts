import type { Action } from "../action.js";
import type { NodeEvent } from "../event.js";
import type { LogPosition } from "../position.js";
import type { Flying, Violation, WitnessRecord, Write } from "./state.js";

/** The report of a finished write to a node with asynchronous storage. */
export type Report =
  | { readonly type: "hardState"; readonly currentTerm: bigint; readonly votedFor: bigint | undefined }
  | { readonly type: "log"; readonly position: LogPosition };

/** What can happen to a message. `unheard` means that the receiver was down. */
type MessageOutcome = "received" | "lost" | "held" | "released" | "duplicated" | "truncated" | "unheard";

/**
 * An event in a {@link ScriptWorld}.
 *
 * ```ts
 * const world = new ScriptWorld();
 * world.step("start 1");
 * for (const event of world.step("create 1 {1}").details) {
 *   // ["SetElectionTimeout", "SaveCurrentTerm", …]
 *   if (event.type === "executed") event.actions.map(formatAction);
 * }
 * ```
 */
export type ScriptEvent =
  | { readonly type: MessageOutcome; readonly message: Flying }
  /** A node has executed these actions. */
  | { readonly type: "executed"; readonly node: bigint; readonly actions: readonly Action[] }
  /** A node has left out this action, because it has a bug. */
  | { readonly type: "skipped"; readonly node: bigint; readonly action: Action }
  /** An asynchronous disk has made these writes. */
  | { readonly type: "wrote"; readonly node: bigint; readonly writes: readonly Write[] }
  /** These writes were reported to the node. */
  | { readonly type: "reported"; readonly node: bigint; readonly reports: readonly Report[] }
  /** A witness has stored this record. */
  | { readonly type: "witnessStored"; readonly node: bigint; readonly record: WitnessRecord }
  /** An event of a node with the option `events`, and its description. */
  | { readonly type: "nodeEvent"; readonly node: bigint; readonly text: string; readonly event: NodeEvent | undefined }
  /** A bug has violated a rule for integrations, but no guarantee yet. */
  | { readonly type: "noted"; readonly violation: Violation }
  /** The response of a node to a client. `positions` has the first and the last position of a proposal. */
  | {
      readonly type: "answered";
      readonly node: bigint;
      readonly text: string;
      readonly positions: readonly LogPosition[];
    };
