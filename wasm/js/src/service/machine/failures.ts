// The errors for the outcomes and stop reasons that the engine reports.
import { ServiceError, isRejection, reason } from "../base/error.js";
import type { Outcome, StopReason } from "../base/items.js";
import { InvalidValue } from "../base/json.js";
import { RELOAD, type Versions } from "./versions.js";

/** The advice for a member whose store is damaged. Such a member cannot know whether other members have its data. */
export const KEEP_STORE =
  "Keep this store: it may be the only copy. To get the data from other members, move it aside or " +
  "use another store";

/** Returns the error of a call. `problems` are those of the status. */
export function callError(outcome: Exclude<Outcome, "done">, problems: readonly string[] = []): ServiceError {
  const advice = (otherwise: string): string => problems.join("; ") || otherwise;
  switch (outcome) {
    case "timed-out":
      return new ServiceError(
        "timed-out",
        `no answer in time: ${advice("a majority of the nodes must be open and connected")}` +
          ". A command can still be applied later, at most once",
      );
    case "too-long":
      return new ServiceError("invalid", "the command has more than 1,048,576 bytes as JSON");
    case "busy":
      return new ServiceError("busy", "4,096 calls are waiting already: wait for some of them first");
    case "needs-version":
      return new ServiceError(
        "invalid",
        "the command needs a version on which the cluster has not agreed: " +
          advice("send it when all nodes run that version"),
        undefined,
        outcome,
      );
    case "unknown-session":
      return new ServiceError(
        "timed-out",
        "the session of this command has expired, so nobody knows whether it was applied: " +
          "read the state before you send it again",
        undefined,
        "unknown",
      );
    case "outdated":
      return new ServiceError(
        "stopped",
        `this program is older than the data of its cluster: ${RELOAD}`,
        undefined,
        outcome,
      );
  }
}

/** Returns the error of a command that cannot be written as JSON, or at which `apply` has thrown. */
export function invalidCommand(error: unknown, advice = ""): ServiceError {
  if (advice === "" && error instanceof ServiceError && error.code === "invalid") return error;
  return new ServiceError("invalid", `the command was not sent: ${reason(error)}${advice}`, error);
}

/** How the JavaScript engines report a change to a frozen object. */
const FROZEN = /read.?only|not extensible|non-(writable|configurable)|(cannot|unable to) delete/i;
const MAX_SHOWN_LENGTH = 200;
const ADD_FIELD = "If the saved state lacks a field, raise `version` anew, and add it in `load`";

/** Returns the sentence to append to an exception of `apply`. */
export function applyAdvice(
  error: unknown,
  otherwise = `. If that is meant to reject the command, \`apply\` must throw a \`Rejection\`. ${ADD_FIELD}`,
): string {
  if (error instanceof InvalidValue) return "";
  return error instanceof TypeError && FROZEN.test(error.message)
    ? ". `apply` must not mutate the state: return a changed copy, such as `[...items, item]`"
    : otherwise;
}

/**
 * How V8, JavaScriptCore and SpiderMonkey report a lack of stack or memory. The class is not enough: `[].with(0, item)`
 * throws a `RangeError` too.
 */
const EXHAUSTED =
  /^(InternalError|out of memory$|RangeError: (Maximum call stack|Out of memory|Invalid string length|Array buffer allocation))/;

/**
 * Returns whether an exception of `apply` rejects a command that has no verdict. A lack of stack or memory does not,
 * because other nodes can have enough.
 */
export function rejectsCommand(error: unknown, rejectsOnError: boolean): boolean {
  if (isRejection(error)) return true;
  return rejectsOnError && !EXHAUSTED.test(reason(error));
}

/** Returns what the writer of a rejected command is told. */
export function rejectionMessage(error: unknown): string {
  if (isRejection(error)) return String((error as Error).message);
  return `\`apply\` has failed: ${reason(error)}${applyAdvice(error, "")}`;
}

/** The advice for an exception at a command that has passed at its leader. */
export const CHANGED_APPLY =
  ". The command has passed before, so `apply` has changed, or is not deterministic, and would change confirmed writes. " +
  "It must treat old commands as before";

/** The advice for an exception at a command that release 0.1.13 has stored without a verdict. */
export const FAILED_REPLAY =
  ". The command may have been confirmed before this node's restart, so a rejection could erase a write. " +
  "Only if the previous code throws here too, run all voters with `rejectOnError: true` until a write succeeds. " +
  "Otherwise, `apply` must treat old commands as before";

export const REJECTED_BY_LEADER = `the command was rejected by other code than this node runs: ${RELOAD}`;

export const CHANGE_BEFORE_REJECTION = "a rejected command has changed the state, so throw before any change";

/** The warning for an exception that has rejected a command. */
export const FAILED_COMMAND = `an exception has rejected a command. ${ADD_FIELD}`;

/** Returns the error with which a node stops when `apply` has thrown at a committed command. */
export function applyError(index: number, command: unknown, error: unknown, advice = applyAdvice(error)): ServiceError {
  const text = JSON.stringify(command);
  const shown = text.length > MAX_SHOWN_LENGTH ? `${text.slice(0, MAX_SHOWN_LENGTH)}…` : text;
  const message =
    `\`apply\` has failed at command ${index}: ${reason(error)}${advice}. ` +
    `Correct it, then start this node again with its data. The command is ${shown}`;
  return new ServiceError("stopped", message, error);
}

/** Returns the error with which a node stops when its store has thrown. A store's own `ServiceError` is kept. */
export function storeError(error: unknown): ServiceError {
  return error instanceof ServiceError
    ? error
    : new ServiceError("stopped", `the store has failed: ${reason(error)}`, error);
}

/** Returns the error with which a node stops. */
export function stopError(why: StopReason, version: number, versions: Versions): ServiceError {
  switch (why) {
    case "unreadable":
      return new ServiceError(
        "stopped",
        "the log or a snapshot cannot be read: load the newest version of this program",
        undefined,
        "outdated",
      );
    case "other-store":
      return new ServiceError(
        "stopped",
        "the cluster knows another store of this node. If a second program runs as this " +
          "node, close one of them. If the data of this node was deleted, its node ID cannot be used again, because it has " +
          "forgotten its votes",
      );
    case "newer":
      return versions.cannotFinalize(version);
  }
}
