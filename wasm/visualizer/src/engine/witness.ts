import { LogPosition, type Step, type WitnessRecord, formatPosition } from "raftbare/simulator";
import type { Moment } from "./moment.js";
import { addNote } from "./notes.js";

/**
 * The highest possible index. A witness replies with it under a grant, which lets a leader commit without the other
 * server.
 */
export const END = 2n ** 64n - 1n;

/** The position that the log of a candidate must reach for the vote of a witness. */
export function positionFor(
  { lastPosition, alone }: { readonly lastPosition: LogPosition; readonly alone?: bigint | undefined },
  candidate: bigint,
): LogPosition {
  return alone === undefined || alone === candidate ? lastPosition : { term: lastPosition.term, index: END };
}

/** Everything that a witness stores, in words. */
export function recordText({ currentTerm, votedFor, lastPosition, alone }: WitnessRecord): string {
  const vote = votedFor === undefined ? "no vote" : `its vote for ${votedFor}`;
  const position = lastPosition.index === 0n ? "no position" : `position ${formatPosition(lastPosition)}`;
  const grant = alone === undefined ? "" : `, from which it has let ${alone} commit alone`;
  return `term ${currentTerm}, ${vote} and ${position}${grant}`;
}

/** Explains the writes of witnesses in a step, and keeps their records. */
export function narrateWitnesses(moment: Moment, { played }: Step): void {
  for (const event of played.details) {
    if (event.type !== "witnessStored") continue;
    const id = Number(event.node);
    addNote(moment, "disk", [id], changeText(`Witness ${id}`, moment.records.get(id), event.record));
    moment.records = new Map(moment.records).set(id, event.record);
  }
}

function changeText(name: string, was: WitnessRecord | undefined, record: WitnessRecord): string {
  const { lastPosition, alone } = record;
  const position = `position ${formatPosition(lastPosition)}`;
  if (was?.alone !== undefined && alone === undefined && was.lastPosition.term === lastPosition.term) {
    return `${was.alone} no longer holds a grant. ${name} stores ${position}, and votes for any log that reaches it.`;
  }
  if (LogPosition.compare(was?.lastPosition ?? LogPosition.ZERO, lastPosition) === 0) {
    return `${name} stores ${recordText(record)}.`;
  }
  if (alone === undefined) return `${name} stands in for a server: it stores ${position}, but not the entry.`;
  const grant = `${name} stores the grant, and each of its replies now acknowledges the entries that ${alone} had stored before its request`;
  return `${alone} asks for a grant to commit alone from ${position}. ${grant}.`;
}

/** Returns whether a witness has acknowledged the entry at this position of a leader's own term. */
export function isWitnessed({ records }: Moment, term: bigint, index: bigint): boolean {
  return [...records.values()].some(({ lastPosition }) => lastPosition.term === term && lastPosition.index >= index);
}

/** Returns whether the holder of a grant is the only running server with the entry at this position. */
export function isStoredUnderGrant({ records, outline }: Moment, term: bigint, index: bigint): boolean {
  return [...records.values()].some(({ lastPosition, alone }) => {
    if (alone === undefined || lastPosition.term !== term || lastPosition.index >= index) return false;
    const others = [...outline].filter(([id]) => id !== Number(alone));
    return !others.some(([, node]) => node?.lastPosition.term === term && node.lastPosition.index >= index);
  });
}
