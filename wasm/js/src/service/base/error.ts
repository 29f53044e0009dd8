/**
 * Why a call has failed, and what you can do.
 *
 * | Code | Was the command applied? | What you can do |
 * |---|---|---|
 * | `invalid` | no | change the command |
 * | `busy` | no | try again later |
 * | `timed-out` | unknown: perhaps later, at most once | read the state before you send the command again |
 * | `stopped` | unknown | read the message: it says why this node has stopped |
 */
export type ServiceErrorCode = "invalid" | "busy" | "timed-out" | "stopped";

/**
 * Marks the errors that an application can handle specially.
 *
 * | Detail | Code | Meaning, and what you can do |
 * |---|---|---|
 * | `rejected` | `invalid` | `apply` has thrown a {@link Rejection}, or has failed at the committed command: show the message |
 * | `outdated` | `stopped` | load the new version, for example by reloading the page |
 * | `needs-version` | `invalid` | send the command again when all nodes run the new version |
 * | `discarded` | `busy` | the command was withdrawn, and will never be applied |
 * | `pending` | `timed-out`, `stopped` | the command stays in `pending`, and can still be applied: do not send it again |
 * | `unknown` | `timed-out` | the command may have been applied, or was applied by other code: look at the state, and do not send it again |
 * | `storage-full` | `busy`, `stopped` | free some space, then try again; after `stopped`, start again |
 * | `storage-forbidden` | `stopped` | the browser does not let this page store data |
 * | `storage-lost` | `stopped` | the browser has cut this page off from its storage: reload the page |
 * | `deleted` | `stopped` | a tab has called `Service.delete` |
 * | `in-use` | `stopped` | close or reload the other tab that uses the store |
 */
export type ServiceErrorDetail =
  | "rejected"
  | "outdated"
  | "needs-version"
  | "discarded"
  | "pending"
  | "unknown"
  | "storage-full"
  | "storage-forbidden"
  | "storage-lost"
  | "deleted"
  | "in-use";

/** The error of a {@link Service}. If your own code has thrown, `cause` is that exception. */
export class ServiceError extends Error {
  override readonly name = "ServiceError";
  readonly code: ServiceErrorCode;
  declare readonly detail?: ServiceErrorDetail;

  constructor(code: ServiceErrorCode, message: string, cause?: unknown, detail?: ServiceErrorDetail) {
    super(message, cause === undefined ? undefined : { cause });
    this.code = code;
    if (detail !== undefined) this.detail = detail;
  }
}

/**
 * Throw this from `apply` to reject a command. The state stays as it is, all nodes continue, and the `write` of that
 * command rejects with a `Rejection`. Only the message reaches the writer, up to 1,000 characters.
 *
 * Another exception at a committed command also gives the writer a `Rejection`. Its `cause` has the exception's stack,
 * unless the node has learned the outcome from a snapshot.
 *
 * When you change a rule, keep the old rule for an older `context.version`: nodes of that version still apply it.
 *
 * ```ts
 * if (seats.includes(seat)) throw new Rejection(`${seat} is taken`);
 * ```
 *
 * The order of the log decides, so a rejection needs a quorum like any write. The cluster remembers its last 4,096
 * rejections. A writer that returns later gets the detail `unknown`.
 */
export class Rejection extends ServiceError {
  constructor(message: string) {
    super("invalid", message, undefined, "rejected");
  }
}

/** @internal */
export function rejectionOf(message: string, cause: unknown): Rejection {
  const rejection = new Rejection(message);
  if (cause !== undefined) rejection.cause = cause;
  return rejection;
}

/**
 * Unlike `instanceof`, this also recognizes a rejection from another tab, or from a second copy of this package.
 *
 * @internal
 */
export function isRejection(error: unknown): boolean {
  const { code, detail } = Object(error) as Partial<Failure>;
  return code === "invalid" && detail === "rejected";
}

/** Describes an exception in one line. */
export function reason(error: unknown): string {
  try {
    return error instanceof Error ? `${error.name}: ${error.message}` : String(error);
  } catch {
    return "an object"; // It has no `toString`.
  }
}

/**
 * An error as plain data, for a store or another tab.
 *
 * @internal
 */
export interface Failure {
  readonly code: ServiceErrorCode;
  readonly message: string;
  readonly detail: ServiceErrorDetail | undefined;
  /** The exception that has rejected a command. */
  readonly cause?: Pick<Error, "name" | "message" | "stack">;
}

/** @internal */
export function failureOf(error: unknown): Failure {
  const { code, message, detail, cause } =
    error instanceof ServiceError ? error : new ServiceError("invalid", reason(error));
  if (detail !== "rejected" || !(cause instanceof Error)) return { code, message, detail };
  return { code, message, detail, cause: { name: cause.name, message: cause.message, stack: cause.stack ?? "" } };
}

/** @internal */
export function errorOf(failure: Failure): ServiceError {
  const { code, message, detail, cause } = failure;
  if (!isRejection(failure)) return new ServiceError(code, message, undefined, detail);
  return rejectionOf(message, cause && Object.assign(new Error(cause.message), cause));
}
