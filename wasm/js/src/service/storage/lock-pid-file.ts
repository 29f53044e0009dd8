// The file `lock`: the PID of the holder, a random ID, the boot ID, the start time, and a mark. A holder without a kernel
// lock writes no mark.
import { readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { type Unlock, hasCode } from "./lock-kernel.js";

const NAME = "lock";
/** The writer of the file holds the kernel lock as long as it runs. */
const MARK = "kernel";
/** Without a kernel lock, two processes can both replace a stale file. After this time, one of them has usually won. */
const SETTLE_MS = 100;

function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return hasCode(error, "EPERM"); // It runs, and belongs to another user.
  }
}

/** Returns the ID of this boot of the machine, and the start time of a process. Either is empty unless Linux reports it. */
async function startIdentityOf(pid: number): Promise<readonly string[]> {
  const [boot, stat] = await Promise.all([
    readOrEmpty("/proc/sys/kernel/random/boot_id"),
    readOrEmpty(`/proc/${pid}/stat`),
  ]);
  // Field 22. Field 2 is the name, in parentheses, and can contain spaces.
  return [boot.trim(), stat.slice(stat.lastIndexOf(")") + 2).split(" ")[19] ?? ""];
}

function readOrEmpty(path: string): Promise<string> {
  return readFile(path, "utf8").catch(() => "");
}

/** Returns the PID that the holder of a directory has in its own namespace, if it has written the file yet. */
export async function readPid(directory: string): Promise<number | undefined> {
  return Number.parseInt(await readOrEmpty(join(directory, NAME)), 10) || undefined;
}

/** Returns the process that has written the file, unless it has ended. Another process can have its PID by now. */
async function holderOf(path: string, hasKernelLock: boolean): Promise<number | undefined> {
  const [number, , boot, start, mark] = (await readOrEmpty(path)).split(" ");
  if (hasKernelLock && mark === MARK) return undefined;
  const [pid, recorded] = [Number(number), [boot, start]];
  if (!(pid > 0) || pid === process.pid || !isRunning(pid)) return undefined;
  const isOther = (await startIdentityOf(pid)).some((part, at) => part && recorded[at] && part !== recorded[at]);
  return isOther ? undefined : pid;
}

/** Writes the file, and returns a function that removes it. Throws if the file names another running process. */
export async function claimPidFile(directory: string, hasKernelLock: boolean): Promise<Unlock> {
  const path = join(directory, NAME);
  const content = [
    process.pid,
    crypto.randomUUID(),
    ...(await startIdentityOf(process.pid)),
    ...(hasKernelLock ? [MARK] : []),
  ].join(" ");
  while (!(await create(path, content))) {
    const pid = await holderOf(path, hasKernelLock);
    if (pid !== undefined) {
      throw new Error(
        `the data directory ${directory} is in use by process ${pid}: stop that process. ` +
          `If it is not a node, delete the file ${path}`,
      );
    }
    await rm(path, { force: true });
  }
  await sleep(SETTLE_MS);
  if ((await readFile(path, "utf8")) !== content)
    throw new Error(`the data directory ${directory} is in use by another process`);
  return () => rm(path, { force: true });
}

/** Returns whether the file is new. */
async function create(path: string, content: string): Promise<boolean> {
  try {
    await writeFile(path, content, { flag: "wx" });
    return true;
  } catch (error) {
    if (hasCode(error, "EEXIST")) return false;
    throw error;
  }
}
