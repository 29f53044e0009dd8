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
 * Marks the errors that concern versions.
 *
 * | Detail | Code | What you can do |
 * |---|---|---|
 * | `outdated` | `stopped` | load the new program, for example by reloading the page |
 * | `needs-version` | `invalid` | send the command again when all nodes run the new program |
 */
export type ServiceErrorDetail = "outdated" | "needs-version";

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

/** Describes an exception in one line. */
export function reason(error: unknown): string {
  return error instanceof Error ? `${error.name}: ${error.message}` : String(error);
}
