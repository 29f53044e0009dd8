// A kernel lock for macOS, the BSDs and Windows, where `open` can lock a file.
import { constants } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { type Unlock, Unsupported, hasCode } from "./lock-kernel.js";

/** `O_EXLOCK`, without waiting. Node.js has no name for this flag, but passes it on. */
const BSD = 0x20 | constants.O_NONBLOCK;
/** `UV_FS_O_EXLOCK` of libuv: the file is not shared. */
const WINDOWS = 0x1000_0000;

const FLAGS: Partial<Record<NodeJS.Platform, number>> = {
  darwin: BSD,
  freebsd: BSD,
  netbsd: BSD,
  openbsd: BSD,
  win32: WINDOWS,
};

/** The flags with which `open` locks a file on this system, if there are any. */
export const EXCLUSIVE = FLAGS[process.platform];

/** The garbage collector would close these files, and release their locks. */
const handles = new Set<FileHandle>();

/** Returns `undefined` if the file is locked already. The file is never removed: two nodes could then lock one each. */
export async function lockFile(path: string, flags: number): Promise<Unlock | undefined> {
  let handle: FileHandle;
  try {
    handle = await open(path, constants.O_RDWR | constants.O_CREAT | flags, 0o600);
  } catch (error) {
    if (hasCode(error, "EAGAIN", "EBUSY")) return undefined;
    throw hasCode(error, "ENOTSUP", "EOPNOTSUPP", "ENOLCK") ? new Unsupported(error.message) : error;
  }
  handles.add(handle);
  return () => {
    handles.delete(handle);
    return handle.close();
  };
}
