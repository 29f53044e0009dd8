import { readFile, rm, writeFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";

/** The lock files of this process. */
const held = new Set<string>();
/** Two processes that find the lock of an ended one can both replace it. After this time, one of them has won. */
const SETTLED_MS = 100;

function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EPERM"; // It runs, and belongs to another user.
  }
}

/** Returns the ID of this boot of the machine, and the start time of a process. Either is empty unless Linux reports it. */
async function birthOf(pid: number): Promise<readonly string[]> {
  const [boot, stat] = await Promise.all([readOrEmpty("/proc/sys/kernel/random/boot_id"), readOrEmpty(`/proc/${pid}/stat`)]);
  // Field 22. Field 2 is the name, in parentheses, and can contain spaces.
  return [boot.trim(), stat.slice(stat.lastIndexOf(")") + 2).split(" ")[19] ?? ""];
}

function readOrEmpty(path: string): Promise<string> {
  return readFile(path, "utf8").catch(() => "");
}

/** Returns the process that has made a lock file, unless it has ended. Another process can have its number by now. */
async function holderOf(path: string): Promise<number | undefined> {
  const [number, , ...birth] = (await readOrEmpty(path)).split(" ");
  const pid = Number(number);
  if (!(pid > 0) || pid === process.pid || !isRunning(pid)) return undefined;
  const isOther = (await birthOf(pid)).some((part, at) => part && birth[at] && part !== birth[at]);
  return isOther ? undefined : pid;
}

/** Makes a file that says which process uses `what`, and returns a function that removes it. Throws if another one does. */
export async function lock(path: string, what: string): Promise<() => Promise<void>> {
  if (held.has(path)) throw new Error(`${what} is in use by another node of this process: give each node its own`);
  held.add(path);
  try {
    const name = [process.pid, crypto.randomUUID(), ...(await birthOf(process.pid))].join(" ");
    while (!(await create(path, name))) {
      const pid = await holderOf(path);
      if (pid !== undefined) {
        throw new Error(`${what} is in use by process ${pid}: stop that process. If it is not a node, delete the file ${path}`);
      }
      await rm(path, { force: true });
    }
    await sleep(SETTLED_MS);
    if ((await readFile(path, "utf8")) !== name) throw new Error(`${what} is in use by another process`);
  } catch (error) {
    held.delete(path);
    throw error;
  }
  return async () => {
    held.delete(path);
    await rm(path, { force: true });
  };
}

/** Returns whether the file is new. */
async function create(path: string, content: string): Promise<boolean> {
  try {
    await writeFile(path, content, { flag: "wx" });
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EEXIST") return false;
    throw error;
  }
}
