import type { Moment, Note } from "./moment.js";

/** How many notes are kept. Older notes are reached by seeking. */
export const MAX_NOTES = 120;

/** Returns the list with one more element, without the oldest ones if there are more than `max`. */
export function newest<T>(list: readonly T[], element: T, max: number): readonly T[] {
  return [...list.slice(Math.max(0, list.length + 1 - max)), element];
}

/** Adds a text about an event. */
export function addNote(moment: Moment, kind: Note["kind"], nodes: readonly number[], text: string): void {
  moment.counts.notes += 1;
  const { now: at, lines: line } = moment;
  moment.notes = withNote(moment.notes, { number: moment.counts.notes, at, line, kind, nodes, text });
}

/** Returns the notes with one more. If only lost messages lie between two equal notes, the first one counts both. */
export function withNote(notes: readonly Note[], note: Note): readonly Note[] {
  const at = notes.findLastIndex(({ kind, text }) => text === note.text || kind !== "loss");
  const earlier = notes[at];
  if (earlier?.text !== note.text) return newest(notes, note, MAX_NOTES);
  return notes.with(at, { ...earlier, count: (earlier.count ?? 1) + 1 });
}
