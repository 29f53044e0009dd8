/**
 * The bytes are invalid. Nothing has changed: you can ignore them and continue.
 *
 * ```ts
 * import { DecodeError, decodeMessage } from "raftbare";
 *
 * try {
 *   node.handleMessage(decodeMessage(bytes));
 * } catch (error) {
 *   if (!(error instanceof DecodeError)) throw error;
 *   console.warn(`dropped: ${error.message}`); // dropped: byte 0: the encoding ends too early
 * }
 * ```
 */
export class DecodeError extends Error {
  override readonly name = "DecodeError";
  /** Offset of the first invalid byte. */
  readonly offset: number;

  /** @internal */
  constructor(offset: number, problem: string) {
    super(`byte ${offset}: ${problem}`);
    this.offset = offset;
  }
}

/** The messages are those of the Rust core; `tooLong` adds the limit and the remedy. */
export const problem = {
  truncated: "the encoding ends too early",
  trailing: "trailing bytes after the value",
  version: (version: number) => `version ${version} is not known; this is version ${VERSION}`,
  tag: (tag: number) => `tag 0x${tag.toString(16).padStart(2, "0")} is not that of the value`,
  notCanonical: "non-canonical encoding of a number or list",
  indexTooLarge: "an index is above the largest one",
  tooLong: (name: string, limit: number) =>
    `a limit is exceeded: limits.${name} is ${limit}. Raise it in the decoder's second argument` +
    (name === "members" ? "" : ", or, for a message, call entries.truncate() at the sender"),
};

/** The only version of the format. */
export const VERSION = 1;
