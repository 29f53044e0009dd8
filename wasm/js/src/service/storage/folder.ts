// A store in one append-only file, `rows`. Each write appends a checksummed record, and compaction rewrites the file.
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { type FileHandle, mkdir, open, readFile, rename, rm, truncate } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { text } from "../../check.js";
import { lock } from "./lock.js";
import type { Unlock } from "./lock-kernel.js";
import type { Store } from "../base/store.js";

type Rows = Map<number, Uint8Array>;
type Changes = ReadonlyMap<number, Uint8Array | undefined>;
type Span = { readonly start: number; readonly end: number };

/** A record's header has the length of its body, and the first 8 bytes of the body's hash. */
const HEADER_BYTES = 16;
/** The file is compacted when it is larger than twice its live rows, plus this many bytes. */
const COMPACTION_SLACK = 1 << 20;
/** The mode of new files: other users cannot read them. */
const PRIVATE = 0o600;

/**
 * Keeps the data of a node in a data directory, in Node.js. Each write is fsynced.
 *
 * Only one node at a time can use a directory: a kernel lock excludes other processes, containers and worker threads of
 * the same machine. The lock does not exclude other machines that mount the directory.
 *
 * The lock ends with its holder. **Do not delete the lock of a running node:** a second node could start and corrupt
 * the data. On Linux, the lock is a Unix socket in `lock.d`, which you leave out when you copy the directory. On macOS,
 * BSD and Windows, which the tests do not cover, it is an exclusive open of `lock.held`. If the file system or a
 * sandbox does not support the lock, `folder` emits a process warning, and relies on the PID file `lock`, which
 * excludes neither containers nor worker threads.
 *
 * A missing directory is created. If the disk fills up, the service stops with the detail `storage-full`, and keeps all
 * confirmed and pending commands.
 */
export function folder(path: string): Store {
  const directory = resolve(text(path, "path"));
  const file = join(directory, "rows");
  let rows: Rows = new Map();
  let size = 0;
  /** Whether a failed write may have left bytes beyond `size`. */
  let isTorn = false;
  /** A compaction that has filled the disk is not tried again below this size. */
  let retrySize = 0;
  let handle: FileHandle | undefined;
  let unlock: Unlock | undefined;

  /** An incomplete copy takes room that the next write may need. */
  const removeCopy = (): Promise<void> => rm(`${file}.new`, { force: true });
  /**
   * Writes all rows into a new file, which then replaces the old file. Connections can use up the descriptors of the
   * process, and the copy can fill the disk. So this changes nothing until the copy is complete, and otherwise leaves
   * the work to a later write.
   */
  const compact = async (): Promise<void> => {
    let parent: FileHandle | undefined;
    let next: FileHandle | undefined;
    try {
      parent = await openDirectory(directory);
      await removeCopy();
      // Later writes use this handle. In any other mode, it would keep its position when a torn write is cut off.
      next = await open(`${file}.new`, "a", PRIVATE);
      const bytes = encode(rows);
      await next.writeFile(bytes);
      await next.sync();
      await handle?.close();
      handle = undefined;
      await rename(`${file}.new`, file);
      await syncOpenDirectory(parent);
      [handle, next, size, retrySize] = [next, undefined, bytes.length, 0];
    } catch (error) {
      if (handle === undefined) throw error;
      ignore("EMFILE", "ENFILE", "ENOSPC", "EDQUOT")(error as NodeJS.ErrnoException);
      if (next !== undefined) retrySize = size + COMPACTION_SLACK;
    } finally {
      await Promise.all([next?.close(), parent?.close()]);
      await removeCopy();
    }
  };
  const append = async (end: FileHandle, bytes: Buffer): Promise<void> => {
    // A record behind a torn one could not be read.
    if (isTorn) await truncate(file, size);
    isTorn = true;
    await end.writeFile(bytes); // Writes all bytes, or throws.
    await end.datasync();
    [size, isTorn] = [size + bytes.length, false];
  };
  return {
    async open() {
      await createDirectory(directory);
      unlock = await lock(directory);
      try {
        await removeCopy();
        const bytes = await readFile(file).catch((error: NodeJS.ErrnoException) => {
          if (error.code === "ENOENT") return Buffer.alloc(0);
          throw error;
        });
        rows = new Map();
        const last = decode(bytes, rows, file);
        size = last.end;
        if (size < bytes.length) await truncate(file, size);
        if (size > 0) await rewrite(file, bytes, last);
        handle = await open(file, "a", PRIVATE);
        await handle.sync(); // The previous process may have exited between a write and its fsync.
        await syncDirectory(directory);
        return new Map(rows);
      } catch (error) {
        await this.close();
        throw error;
      }
    },
    async write(changes) {
      if (handle === undefined) throw new Error(`the store ${directory} is closed`);
      await append(handle, encode(changes));
      merge(rows, changes);
      let liveBytes = 0;
      for (const row of rows.values()) liveBytes += row.length;
      if (size > Math.max(2 * liveBytes + COMPACTION_SLACK, retrySize)) await compact();
    },
    async close() {
      await handle?.close();
      handle = undefined;
      const release = unlock;
      unlock = undefined;
      await release?.();
    },
  };
}

function merge(rows: Rows, changes: Changes): void {
  for (const [key, row] of changes) {
    if (row === undefined) rows.delete(key);
    else rows.set(key, row);
  }
}

/** Writes a part of a file again. After a failed fsync, the page cache serves these bytes, but no later fsync includes them. */
async function rewrite(file: string, bytes: Buffer, { start, end }: Span): Promise<void> {
  const handle = await open(file, "r+");
  try {
    for (let at = start; at < end;) at += (await handle.write(bytes, at, end - at, at)).bytesWritten;
    await handle.datasync();
  } finally {
    await handle.close();
  }
}

/** Creates a private directory and its parents, durably. */
async function createDirectory(path: string): Promise<void> {
  if (!existsSync(dirname(path))) await mkdir(dirname(path), { recursive: true });
  await mkdir(path, { recursive: true, mode: 0o700 });
  for (let below = path; below !== dirname(below); below = dirname(below)) {
    await syncDirectory(dirname(below)).catch(ignore("EACCES", "EPERM", "EROFS", "ENOTSUP", "ERR_ACCESS_DENIED"));
  }
}

function ignore(...codes: readonly string[]): (error: NodeJS.ErrnoException) => void {
  return (error) => {
    if (!codes.includes(error.code ?? "")) throw error;
  };
}

/** Makes the new name of a file durable. */
async function syncDirectory(path: string): Promise<void> {
  const handle = await openDirectory(path);
  await syncOpenDirectory(handle).finally(() => handle?.close());
}

/** Windows cannot fsync directories. */
async function openDirectory(path: string): Promise<FileHandle | undefined> {
  return process.platform === "win32" ? undefined : open(path, "r");
}

/** Some file systems, such as VirtualBox's shared folders, cannot fsync directories. */
async function syncOpenDirectory(handle: FileHandle | undefined): Promise<void> {
  await handle?.sync().catch(ignore("EINVAL", "EBADF"));
}

function hash(bytes: Uint8Array): Buffer {
  return createHash("sha256").update(bytes).digest().subarray(0, 8);
}

/** Encodes a record: the header, then each row's key, length and bytes. The length of a removed row is -1. */
function encode(changes: Changes): Buffer {
  const parts = [...changes].flatMap(([key, row]) => {
    const numbers = Buffer.alloc(16);
    numbers.writeDoubleLE(key);
    numbers.writeDoubleLE(row?.length ?? -1, 8);
    return row === undefined ? [numbers] : [numbers, row];
  });
  const body = Buffer.concat(parts);
  const length = Buffer.alloc(8);
  length.writeDoubleLE(body.length);
  return Buffer.concat([length, hash(body), body]);
}

/**
 * Replays all records into `rows`. Returns the span of the last intact record, after which a crash may have left a torn
 * write.
 */
function decode(bytes: Buffer, rows: Rows, file: string): Span {
  let [last, at] = [0, 0];
  for (let body = bodyAt(bytes, at); body !== undefined; body = bodyAt(bytes, at)) {
    merge(rows, decodeChanges(body));
    [last, at] = [at, at + HEADER_BYTES + body.length];
  }
  const rest = bytes.subarray(at);
  const isLast = rest.length < HEADER_BYTES || !(at + HEADER_BYTES + rest.readDoubleLE(0) < bytes.length);
  if (isLast ? hasIntactBody(rest) : rest.some((byte) => byte !== 0)) {
    throw new Error(
      `${file} is damaged at byte ${at}. Leave this node off, and keep the file: it may be the only copy`,
    );
  }
  return { start: last, end: at };
}

/** Returns the body of the record at an offset, if the record is intact. */
function bodyAt(bytes: Buffer, at: number): Buffer | undefined {
  const start = at + HEADER_BYTES;
  const length = start > bytes.length ? -1 : bytes.readDoubleLE(at);
  if (!Number.isInteger(length) || length < 0 || start + length > bytes.length) return undefined;
  const body = bytes.subarray(start, start + length);
  return hash(body).equals(bytes.subarray(at + 8, start)) ? body : undefined;
}

/**
 * Returns whether an apparent torn write is intact except for its length field. Such a record may have been
 * acknowledged.
 */
function hasIntactBody(rest: Buffer): boolean {
  const [expected, sum] = [rest.subarray(8, HEADER_BYTES), createHash("sha256")];
  for (let at = HEADER_BYTES; at + 16 <= rest.length;) {
    const end = at + 16 + Math.max(rest.readDoubleLE(at + 8), 0);
    if (!Number.isInteger(end) || end > rest.length) break;
    if (sum.update(rest.subarray(at, end)).copy().digest().subarray(0, 8).equals(expected)) return true;
    at = end;
  }
  return false;
}

function decodeChanges(body: Buffer): Changes {
  const changes = new Map<number, Uint8Array | undefined>();
  for (let at = 0; at < body.length;) {
    const [key, length] = [body.readDoubleLE(at), body.readDoubleLE(at + 8)];
    at += 16;
    changes.set(key, length < 0 ? undefined : new Uint8Array(body.subarray(at, at + length)));
    at += Math.max(length, 0);
  }
  return changes;
}
