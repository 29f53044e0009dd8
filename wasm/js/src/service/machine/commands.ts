// The format of a command in the log: white space, the JSON array `[version, command, tag?]`, and the leader's verdict.
import { ADVICE } from "./application.js";
import { copyJson } from "../base/json.js";
import { checkNesting } from "../base/limits.js";
import type { CommandTag } from "./serials.js";

/** A command for the log. */
export interface Encoded {
  readonly bytes: Uint8Array;
  /** The version that the cluster must finalize first, or 0. */
  readonly needs: number;
}

/** What the leader's `apply` has done with a command, at the command's place in the log. */
export type Verdict = "passed" | "rejected";

/** The last byte of a command with a verdict. It is white space too, so a node of release 0.1.13 can read the command. */
export const MARKS: Record<Verdict, number> = { passed: 0x20, rejected: 0x09 };

/** The content of a log entry. */
export interface Decoded<Command> {
  readonly version: number;
  readonly command: Command;
  readonly tag: CommandTag | undefined;
  /** Whether an exception rejects the command if it has no verdict. */
  readonly rejectsOnError: boolean;
  /** Whether release 0.1.13 has written it without `rejectOnError`. A node then stored its state after each exception. */
  readonly wasGuarded: boolean;
  /** A leader gives none for a machine with `save`, or if its release is at most 0.1.13. Each node then decides. */
  readonly verdict: Verdict | undefined;
}

/**
 * The first byte of a command whose machine has no `save`. Stored commands can have more white space after it, of which
 * only a final carriage return counts: see {@link Decoded.wasGuarded}.
 */
const REJECTS_ON_ERROR = "\n";
const [encoder, decoder] = [new TextEncoder(), new TextDecoder()];

/** Throws if JSON would change a caller's command, or if that is nested too deeply. */
export function commandToJson(command: unknown): string {
  return JSON.stringify(checkNesting(copyJson(command, "the command", ADVICE), "the command"));
}

/** `json` is the command as JSON. */
export function encodeCommand(version: number, json: string, rejectsOnError: boolean): Uint8Array {
  return encoder.encode(`${rejectsOnError ? REJECTS_ON_ERROR : ""}[${version},${json}]`);
}

export function decodeCommand<Command>(bytes: Uint8Array): Decoded<Command> {
  const text = decoder.decode(bytes);
  const [version, command, tag] = JSON.parse(text) as [number, Command, CommandTag?];
  const mark = bytes.at(-1);
  const verdict = mark === MARKS.passed ? "passed" : mark === MARKS.rejected ? "rejected" : undefined;
  const [rejectsOnError, wasGuarded] = [text.startsWith(REJECTS_ON_ERROR), text[text.indexOf("[") - 1] === "\r"];
  return { version, command, tag, rejectsOnError, wasGuarded, verdict };
}
