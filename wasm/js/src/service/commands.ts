// The format of a command in the log: the JSON array `[version, command, tag?]`.
import type { CommandTag } from "./serials.js";

/** A command for the log. */
export interface Encoded {
  readonly bytes: Uint8Array;
  /** The version that the cluster must finalize first, or 0. */
  readonly needs: number;
}

/** The content of a log entry. */
export interface Decoded<Command> {
  readonly version: number;
  readonly command: Command;
  readonly tag: CommandTag | undefined;
  /** Whether an exception rejects this command. The writer decides that, so that all nodes and each replay agree. */
  readonly rejectsOnError: boolean;
}

/**
 * Precedes the JSON if an exception rejects the command. Releases up to 0.1.5 skip it as white space: they apply the
 * command alike, or stop at the exception.
 */
const REJECTS_ON_ERROR = " ";

/** `json` is the command as JSON. */
export function encodeCommand(version: number, json: string, rejectsOnError: boolean): Uint8Array {
  return new TextEncoder().encode(`${rejectsOnError ? REJECTS_ON_ERROR : ""}[${version},${json}]`);
}

export function decodeCommand<Command>(bytes: Uint8Array): Decoded<Command> {
  const text = new TextDecoder().decode(bytes);
  const [version, command, tag] = JSON.parse(text) as [number, Command, CommandTag?];
  return { version, command, tag, rejectsOnError: text.startsWith(REJECTS_ON_ERROR) };
}
