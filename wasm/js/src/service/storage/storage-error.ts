import { ServiceError, reason } from "../base/error.js";
import { storeError } from "../machine/failures.js";

/** The names of exceptions in browsers, and the codes of those in Node.js. */
const FULL = ["QuotaExceededError", "ENOSPC", "EDQUOT"];
const FORBIDDEN = ["SecurityError", "NotAllowedError", "InvalidStateError", "EACCES", "EPERM", "EROFS"];

/** Returns the error of a service whose store has failed, with a message for end users. */
export function storageError(error: unknown): ServiceError {
  if (error instanceof ServiceError) return error;
  const { name, code } = Object(error) as { name?: unknown; code?: unknown };
  const isAmong = (names: readonly unknown[]): boolean => names.includes(name) || names.includes(code);
  if (isAmong(FULL)) {
    const message = "The storage of this device is full. Free some space, then start again.";
    return new ServiceError("stopped", message, error, "storage-full");
  }
  if (isAmong(FORBIDDEN)) {
    const remedy =
      code === undefined || typeof code === "number"
        ? "Allow cookies and site data for this site, or leave the private window"
        : `Correct the permissions (${reason(error)})`;
    return new ServiceError(
      "stopped",
      `Storing data is not allowed. ${remedy}, then start again.`,
      error,
      "storage-forbidden",
    );
  }
  if (name === "UnknownError") {
    const message = `This page has lost the connection to its storage. Reload it. (${reason(error)})`;
    return new ServiceError("stopped", message, error, "storage-lost");
  }
  return storeError(error);
}
