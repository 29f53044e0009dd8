import { assertNever } from "./check.js";
import type { LogPosition } from "./position.js";
import { EventKind, StepDownCode, TransferOutcomeCode } from "./wasm/codes.js";
import type { Wire } from "./wire.js";

/**
 * The reason why a leader has become a follower: a higher term, C_new without it, no majority, or its storage does not
 * report.
 */
export type StepDown = "higher-term" | "removed" | "silence" | "storage-stalled";

/** The outcome of a leadership transfer. */
export type TransferOutcome = "done" | "timed-out" | "aborted" | "leadership-lost";

/**
 * Something that has happened at a node, for logs and counters; see {@link RaftNode.nextEvent}. Later versions may add
 * types.
 *
 * You need to act only on `leaderLacksCommits`: the leader and this node have committed different entries at one index.
 * Stop this node and keep its store, which may have the only copy of its entries.
 *
 * ```ts
 * for (let event; (event = node.nextEvent()) !== undefined; ) {
 *   if (event.type === "steppedDown") console.log(`no longer the leader: ${event.reason}`);
 * }
 * ```
 */
export type NodeEvent =
  | { readonly type: "becameLeader"; readonly term: bigint }
  | { readonly type: "steppedDown"; readonly term: bigint; readonly reason: StepDown }
  | { readonly type: "configCommitted"; readonly position: LogPosition }
  | { readonly type: "snapshotWanted"; readonly node: bigint }
  | { readonly type: "followerLostTail"; readonly node: bigint }
  | { readonly type: "transferEnded"; readonly target: bigint; readonly outcome: TransferOutcome }
  | { readonly type: "leaderLacksCommits" };

/** @internal Reads an event, or undefined. */
export function readEvent(wire: Wire): NodeEvent | undefined {
  const type = wire.word(EventKind);
  switch (type) {
    case "becameLeader":
      return { type, term: wire.integer() };
    case "steppedDown":
      return { type, term: wire.integer(), reason: wire.word(StepDownCode) };
    case "configCommitted":
      return { type, position: wire.position() };
    case "snapshotWanted":
    case "followerLostTail":
      return { type, node: wire.integer() };
    case "transferEnded":
      return { type, target: wire.integer(), outcome: wire.word(TransferOutcomeCode) };
    case "leaderLacksCommits":
      return { type };
    case "none":
      return undefined;
    default:
      return assertNever(type);
  }
}
