import type { Action, CrashPoint, ServerState } from "raftbare/simulator";
import { writeText } from "./storage.js";

/** A point at which a crash is possible, and the contents of the disk then. */
export interface CrashChoice {
  /** Tells the points of one node apart. */
  readonly label: string;
  readonly point: CrashPoint;
}

/**
 * The possible contents of the disk after a power failure: each first part of the pending writes, or half of an append.
 */
export function crashPointsOfWrites({ writes }: ServerState): CrashChoice[] {
  const choices: CrashChoice[] = [{ label: "none of the pending writes", point: {} }];
  writes.forEach((write, at) => {
    const count = write.type === "entries" ? Number(write.entries.length) : 0;
    const half = Math.floor(count / 2);
    if (half > 0) choices.push({ label: `${half} of ${writeText(write)}`, point: { writes: at, entries: half } });
    const label = at === writes.length - 1 ? "all of it, not reported" : `up to ${writeText(write)}`;
    choices.push({ label, point: { writes: at + 1 } });
  });
  return choices;
}

const STORED: Partial<Record<Action["type"], string>> = {
  saveCurrentTerm: "the term",
  saveVotedFor: "the vote",
};

/**
 * The possible contents of the disk after a crash: nothing, or everything up to one of the stored items, or a part of
 * an append.
 */
export function crashPointsOfActions(actions: readonly Action[]): CrashChoice[] {
  const choices: CrashChoice[] = [{ label: "nothing more", point: {} }];
  actions.forEach((action, at) => {
    const stored = STORED[action.type];
    if (stored !== undefined) choices.push({ label: `up to ${stored}`, point: { actions: at + 1 } });
    if (action.type !== "appendLogEntries") return;
    const count = Number(action.entries.length);
    for (const part of tornLengths(count)) {
      choices.push({ label: `${part} of ${count} entries`, point: { actions: at, entries: part } });
    }
    choices.push({ label: "all entries", point: { actions: at + 1 } });
  });
  const all = actions.length;
  if (all > 0 && choices.at(-1)!.point.actions !== all)
    choices.push({ label: "all, and the answers are sent", point: { actions: all } });
  return choices;
}

/** Returns the lengths at which an append can be torn: one entry, half of the entries, and all but one. */
function tornLengths(count: number): number[] {
  return [...new Set([1, Math.floor(count / 2), count - 1])].filter((part) => part > 0 && part < count);
}
