// A kernel lock for Linux, where Node.js cannot lock a file: the holder listens on a Unix socket in a lock directory.
//
// The kernel refuses connections to that socket as soon as its holder has ended, and never before. No race has two winners:
// - A socket enters the lock directory only by a rename of its own directory, which fails unless the target is absent or empty.
// - The socket listens before that rename, and its name is never used again. So a socket that has refused once is safe to
//   remove at any later time.
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { mkdir, open, readdir, rename, rm, rmdir } from "node:fs/promises";
import { connect, createServer } from "node:net";
import { basename, dirname, join } from "node:path";
import { type Unlock, Unsupported, hasCode } from "./lock-kernel.js";

/** The most bytes in the address of a socket, on any Unix. */
const MAX_ADDRESS_BYTES = 103;

/** The errors of `listen` on a file system without sockets, or in a sandbox that forbids them. */
const NO_SOCKETS = ["EPERM", "EACCES", "ENOTSUP", "ENOSYS", "EINVAL", "EAFNOSUPPORT", "ERR_ACCESS_DENIED"];

/** Returns `undefined` if another node holds the lock. */
export async function lockSocket(directory: string): Promise<Unlock | undefined> {
  if (await isHeld(directory)) return undefined;
  const name = randomBytes(12).toString("hex");
  const staging = `${directory}-${name}`;
  const server = createServer((connection) => connection.destroy()).unref();
  const unlock = async (): Promise<void> => {
    server.close();
    await rm(staging, { recursive: true, force: true }).catch(() => {}); // It does no harm, and an earlier error matters more.
    await rm(join(directory, name), { force: true });
    await rmdir(directory).catch(() => {}); // Another node can have the lock by now.
  };
  await mkdir(staging, { mode: 0o700 });
  try {
    // Without `exclusive`, the primary process of `node:cluster` would own the socket.
    const listen = (path: string): Promise<unknown> => once(server.listen({ path, exclusive: true }), "listening");
    await withAddress(join(staging, name), listen).catch((error) => {
      throw hasCode(error, ...NO_SOCKETS) ? new Unsupported(error.message) : error;
    });
    server.on("error", () => {}); // A failed `accept` leaves the socket listening.
    do {
      if (await renameIfFree(staging, directory)) return unlock;
    } while (!(await isHeld(directory)));
  } catch (error) {
    await unlock();
    throw error;
  }
  await unlock();
  return undefined;
}

async function renameIfFree(from: string, to: string): Promise<boolean> {
  try {
    await rename(from, to);
    return true;
  } catch (error) {
    if (hasCode(error, "ENOTEMPTY", "EEXIST")) return false;
    throw error;
  }
}

/** Returns whether a socket in the lock directory listens. Removes the sockets of holders that have ended. */
async function isHeld(directory: string): Promise<boolean> {
  const names = await readdir(directory).catch((error) => (hasCode(error, "ENOENT") ? [] : Promise.reject(error)));
  for (const path of names.map((name) => join(directory, name))) {
    if (await isListening(path)) return true;
    await rm(path, { force: true });
  }
  return false;
}

async function isListening(path: string): Promise<boolean> {
  try {
    await withAddress(path, async (address) => {
      const connection = connect(address);
      await once(connection, "connect").finally(() => connection.destroy());
    });
    return true;
  } catch (error) {
    // The backlog of a paused holder is full.
    if (hasCode(error, "EAGAIN")) return true;
    // A holder that closes its socket resets the connections that it has not accepted.
    if (hasCode(error, "ECONNRESET")) return isListening(path);
    if (hasCode(error, "ECONNREFUSED") || (hasCode(error, "ENOENT") && !existsSync(path))) return false;
    throw error;
  }
}

/** Calls a function with an address for a socket file. A long path is reached through a descriptor of its directory. */
async function withAddress(path: string, use: (address: string) => Promise<unknown>): Promise<void> {
  const parent = Buffer.byteLength(path) > MAX_ADDRESS_BYTES ? await open(dirname(path), "r") : undefined;
  try {
    await use(parent === undefined ? path : `/proc/self/fd/${parent.fd}/${basename(path)}`);
  } finally {
    await parent?.close();
  }
}
