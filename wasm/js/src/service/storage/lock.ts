import { join } from "node:path";
import { EXCLUSIVE, lockFile } from "./lock-file.js";
import { type Unlock, Unsupported } from "./lock-kernel.js";
import { claimPidFile, readPid } from "./lock-pid-file.js";
import { lockSocket } from "./lock-socket.js";

/** The directories that this thread has locked. */
const held = new Set<string>();

/**
 * Locks a data directory, and returns a function that unlocks it. Throws if another node uses the directory.
 *
 * A kernel lock provides the exclusion. The PID file names the holder, and is the only lock where the kernel offers
 * none.
 */
export async function lock(directory: string): Promise<Unlock> {
  if (held.has(directory)) {
    throw new Error(
      `the data directory ${directory} is in use by another node of this process: give each node its own`,
    );
  }
  held.add(directory);
  let unlockKernel: Unlock | undefined;
  const release = async (): Promise<void> => {
    try {
      await unlockKernel?.();
    } finally {
      held.delete(directory);
    }
  };
  try {
    unlockKernel = await lockInKernel(directory);
    const removePidFile = await claimPidFile(directory, unlockKernel !== undefined);
    return () => removePidFile().finally(release);
  } catch (error) {
    await release();
    throw error;
  }
}

/** Returns `undefined` where the system has no lock that Node.js can take. */
async function lockInKernel(directory: string): Promise<Unlock | undefined> {
  let unlock: Unlock | undefined;
  try {
    unlock =
      EXCLUSIVE === undefined
        ? await lockSocket(join(directory, "lock.d"))
        : await lockFile(join(directory, "lock.held"), EXCLUSIVE);
  } catch (error) {
    if (!(error instanceof Unsupported)) throw error;
    process.emitWarning(
      `raftbare cannot take a kernel lock on ${directory} (${error.message}). Make sure that no node in ` +
        "another container or worker thread uses this directory, or move it to a local file system",
    );
    return undefined;
  }
  if (unlock !== undefined) return unlock;
  const pid = await readPid(directory);
  throw new Error(
    `the data directory ${directory} is in use by ${pid === undefined ? "another process" : `process ${pid}`}, ` +
      "perhaps in another container or worker thread: stop that node first",
  );
}
