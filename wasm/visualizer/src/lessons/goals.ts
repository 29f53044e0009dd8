// The parts of goals that several exercises share.

import type { Goal, Start } from "../engine/goal.js";
import type { Moment, Note } from "../engine/moment.js";
import { node } from "./conditions.js";

/** This command, which the lesson has proposed, is committed. Other requests do not matter. */
export function getsCommitted(command: string): Goal {
  return {
    isReached: ({ committed }) => committed.some((known) => known.command === command),
    isLost(moment) {
      const [position] = [...moment.commands].find(([, text]) => text === command)!;
      return hasCommitAfter(moment, BigInt(position.split("/")[0]!));
    },
  };
}

/** The entry at this position is committed, by whichever leader. */
export function getsCommittedAt(term: bigint, index: bigint): Goal {
  return {
    isReached: (moment) =>
      [...moment.outline].some(
        ([id, state]) =>
          state !== undefined && state.commitIndex >= index && node(moment, id)!.log.entries.getTerm(index) === term,
      ),
    isLost: (moment) => hasCommitAfter(moment, term),
  };
}

/** An entry of a later term is committed. No entry of this term can follow it, so one that is not committed now never is. */
function hasCommitAfter(moment: Moment, term: bigint): boolean {
  return [...moment.outline].some(
    ([id, state]) =>
      state !== undefined &&
      state.currentTerm > term &&
      (node(moment, id)!.log.entries.getTerm(state.commitIndex) ?? 0n) > term,
  );
}

/** The notes with this text since the start of the exercise. */
export function notesSince({ notes }: Moment, start: Start, words: RegExp): Note[] {
  return notes.filter(({ line, text }) => line >= start.lines && words.test(text));
}

/** Whether the link between two nodes is cut in either direction. */
export function isCutBetween({ world }: Moment, one: number, other: number): boolean {
  return world.isCut(BigInt(one), BigInt(other)) || world.isCut(BigInt(other), BigInt(one));
}
