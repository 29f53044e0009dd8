import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { type FileHandle, mkdir, open, readFile, rename, truncate } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { text } from "../../check.js";
import { lock } from "../lock.js";
import type { Unlock } from "../lock/kernel.js";
import type { Store } from "../store.js";

type Rows = Map<number, Uint8Array>;
type Changes = ReadonlyMap<number, Uint8Array | undefined>;
type Span = { readonly start: number; readonly end: number };

/** The length of the changes, and the beginning of their hash. */
const HEAD = 16;
/** The file is written anew when it has twice as many bytes as its rows, and this many more. */
const SPARE = 1 << 20;
/** The mode of new files: other users cannot read them. */
const PRIVATE = 0o600;

/**
 * Keeps the data of a node in a folder, in Node.js. Each write is synced to the disk.
 *
 * One node at a time can use a folder: a kernel lock excludes other processes, containers and worker threads of the same
 * machine. It does not exclude other machines that mount the folder.
 */
export function folder(path: string): Store {
  const place = resolve(text(path, "path"));
  const file = join(place, "rows");
  let rows: Rows = new Map();
  let size = 0;
  let handle: FileHandle | undefined;
  let unlock: Unlock | undefined;

  /** Writes all rows into a new file, which then takes the place of the old one. */
  const compact = async (): Promise<void> => {
    const bytes = encode(rows);
    const next = await open(`${file}.new`, "w", PRIVATE);
    try {
      await next.writeFile(bytes);
      await next.sync();
    } finally {
      await next.close();
    }
    await handle?.close();
    handle = undefined;
    await rename(`${file}.new`, file);
    await syncFolder(place);
    handle = await open(file, "a");
    size = bytes.length;
  };
  return {
    async open() {
      await makeFolder(place);
      unlock = await lock(place);
      try {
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
        await handle.sync(); // The last process can have ended between writing and syncing.
        await syncFolder(place);
        return new Map(rows);
      } catch (error) {
        await this.close();
        throw error;
      }
    },
    async write(changes) {
      if (handle === undefined) throw new Error(`the store ${place} is closed`);
      const bytes = encode(changes);
      await handle.writeFile(bytes); // Writes all bytes, or throws.
      await handle.datasync();
      size += bytes.length;
      merge(rows, changes);
      let needed = 0;
      for (const row of rows.values()) needed += row.length;
      if (size > 2 * needed + SPARE) await compact();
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
    for (let at = start; at < end; ) at += (await handle.write(bytes, at, end - at, at)).bytesWritten;
    await handle.datasync();
  } finally {
    await handle.close();
  }
}

/** Makes a private folder, with those above it, so that it is there after a power failure. */
async function makeFolder(path: string): Promise<void> {
  if (!existsSync(dirname(path))) await mkdir(dirname(path), { recursive: true });
  await mkdir(path, { recursive: true, mode: 0o700 });
  for (let below = path; below !== dirname(below); below = dirname(below)) {
    await syncFolder(dirname(below)).catch(ignore("EACCES", "EPERM", "EROFS", "ENOTSUP", "ERR_ACCESS_DENIED"));
  }
}

function ignore(...codes: readonly string[]): (error: NodeJS.ErrnoException) => void {
  return (error) => {
    if (!codes.includes(error.code ?? "")) throw error;
  };
}

/** Makes the new name of a file durable. */
async function syncFolder(path: string): Promise<void> {
  if (process.platform === "win32") return; // Windows cannot sync folders.
  const handle = await open(path, "r");
  // Some file systems have no fsync for folders, like the shared folders of VirtualBox.
  await handle
    .sync()
    .catch(ignore("EINVAL", "EBADF"))
    .finally(() => handle.close());
}

function hash(bytes: Uint8Array): Buffer {
  return createHash("sha256").update(bytes).digest().subarray(0, 8);
}

/** Changes as bytes: a head, then a key and a length for each row, and its bytes. The length of a removed row is -1. */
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

/** Reads all changes. Returns where the last whole ones are: a crash can have cut the ones after them short. */
function decode(bytes: Buffer, rows: Rows, file: string): Span {
  let [last, at] = [0, 0];
  for (let body = bodyAt(bytes, at); body !== undefined; body = bodyAt(bytes, at)) {
    merge(rows, decodeChanges(body));
    [last, at] = [at, at + HEAD + body.length];
  }
  const rest = bytes.subarray(at);
  const isLast = rest.length < HEAD || !(at + HEAD + rest.readDoubleLE(0) < bytes.length);
  if (isLast ? hasWholeChanges(rest) : rest.some((byte) => byte !== 0)) {
    throw new Error(
      `${file} is damaged at byte ${at}. Leave this node off, and keep the file: it may be the only copy`,
    );
  }
  return { start: last, end: at };
}

/** Returns the body of the changes that begin at an offset, if they are whole. */
function bodyAt(bytes: Buffer, at: number): Buffer | undefined {
  const start = at + HEAD;
  const length = start > bytes.length ? -1 : bytes.readDoubleLE(at);
  if (!Number.isInteger(length) || length < 0 || start + length > bytes.length) return undefined;
  const body = bytes.subarray(start, start + length);
  return hash(body).equals(bytes.subarray(at + 8, start)) ? body : undefined;
}

/** Returns whether bytes that look like a torn write are whole except for their length. They may be acknowledged. */
function hasWholeChanges(rest: Buffer): boolean {
  const [expected, sum] = [rest.subarray(8, HEAD), createHash("sha256")];
  for (let at = HEAD; at + 16 <= rest.length; ) {
    const end = at + 16 + Math.max(rest.readDoubleLE(at + 8), 0);
    if (!Number.isInteger(end) || end > rest.length) break;
    if (sum.update(rest.subarray(at, end)).copy().digest().subarray(0, 8).equals(expected)) return true;
    at = end;
  }
  return false;
}

function decodeChanges(body: Buffer): Changes {
  const changes = new Map<number, Uint8Array | undefined>();
  for (let at = 0; at < body.length; ) {
    const [key, length] = [body.readDoubleLE(at), body.readDoubleLE(at + 8)];
    at += 16;
    changes.set(key, length < 0 ? undefined : new Uint8Array(body.subarray(at, at + length)));
    at += Math.max(length, 0);
  }
  return changes;
}
