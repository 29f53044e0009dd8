// Why a snapshot would not restore a state, with the remedy.
import { reason } from "../base/error.js";

export interface SnapshotDefect {
  /** Whether `save` or `load` throws, so that no node could start from a snapshot. Otherwise a snapshot loses data. */
  readonly isFatal: boolean;
  readonly problem: string;
  /** The exception, or the path of the part that is lost. */
  readonly cause: unknown;
}

/** With a forgotten `version`, a conversion also gets the states that it has already converted. */
const RAISE_VERSION = "if `load` converts an old state, raise `version`";
const MOVE_FIELD = "a field that is not to be saved belongs outside the state";
const NO_SNAPSHOT =
  "so no snapshot works. Until you correct that, a standalone service keeps its whole log, and any other node stops at or after a snapshot";
const NOT_RESTORED = "`load` does not restore the state that was saved, so a snapshot changes it";

const problems: string[] = [];

function defect(isFatal: boolean, problem: string): (cause: unknown) => SnapshotDefect {
  problems.push(problem);
  return (cause) => ({ isFatal, problem, cause });
}

export const saveFails = defect(true, `the state cannot be saved, ${NO_SNAPSHOT} (${MOVE_FIELD})`);
export const loadFails = defect(true, `\`load\` fails, ${NO_SNAPSHOT} (${RAISE_VERSION})`);
export const saveOmits = defect(false, `${NOT_RESTORED} (save and load each part; ${MOVE_FIELD})`);
export const loadChanges = defect(false, `${NOT_RESTORED} (load each part as it was saved; ${RAISE_VERSION})`);
export const jsonChanges = defect(false, "a snapshot will change the state");

export const describeDefect = ({ problem, cause }: SnapshotDefect): string => `${problem}: ${reason(cause)}`;

/** Returns whether a sentence of `status.problems` comes from {@link describeDefect}. */
export const describesDefect = (text: string): boolean => problems.some((problem) => text.startsWith(problem));
