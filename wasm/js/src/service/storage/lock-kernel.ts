/** Releases a lock. */
export type Unlock = () => Promise<void>;

/** The file system or a sandbox does not allow a kernel lock. */
export class Unsupported extends Error {}

/** Returns whether a system call has failed with one of these codes. */
export function hasCode(error: unknown, ...codes: readonly string[]): error is NodeJS.ErrnoException {
  return codes.includes((error as NodeJS.ErrnoException).code ?? "");
}
