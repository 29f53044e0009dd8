import { type Step, type WitnessRecord, formatPosition } from "raftbare/simulator";
import type { Moment } from "./moment.js";
import { note } from "./notes.js";

/** Everything that a witness stores, in words. */
export function recordText({ currentTerm, votedFor, lastPosition }: WitnessRecord): string {
  const vote = votedFor === undefined ? "no vote" : `its vote for ${votedFor}`;
  const position = lastPosition.index === 0n ? "no position" : `position ${formatPosition(lastPosition)}`;
  return `term ${currentTerm}, ${vote} and ${position}`;
}

/** Explains the writes of witnesses in a step. */
export function narrateWitnesses(moment: Moment, { played, before }: Step): void {
  for (const event of played.details) {
    if (event.type !== "witnessStored") continue;
    const id = Number(event.node);
    const { term, index } = event.record.lastPosition;
    const was = before.outline.get(id)?.lastPosition;
    const text =
      was?.term === term && was.index === index
        ? `Witness ${id} stores ${recordText(event.record)}.`
        : `Witness ${id} stands in for a server: it stores position ${term}/${index}, but not the entry.`;
    note(moment, "disk", [id], text);
  }
}

/** Returns whether a witness has acknowledged the entry at this position of a leader's own term. */
export function isWitnessed({ witnesses, outline }: Moment, term: bigint, index: bigint): boolean {
  const positions = [...witnesses].map((id) => outline.get(id)?.lastPosition);
  return positions.some((position) => position?.term === term && position.index >= index);
}
