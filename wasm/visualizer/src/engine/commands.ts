import { type Action, type LogEntries, formatPosition } from "raftbare/simulator";

/** The texts of commands, by log position. The core's entries have no payload, so recordings have no texts. */
export type Commands = ReadonlyMap<string, string>;

/** Consecutive entries, by their first and last position. */
export interface Span {
  readonly first: string;
  readonly last: string;
  readonly count: number;
}

export function spanOf(entries: LogEntries): Span | undefined {
  if (entries.isEmpty) return undefined;
  const index = entries.prevPosition.index + 1n;
  return {
    first: formatPosition({ term: entries.getTerm(index)!, index }),
    last: formatPosition(entries.lastPosition),
    count: Number(entries.length),
  };
}

/** The entries that an action stores or sends. */
export function spanOfAction(action: Action): Span | undefined {
  if (action.type === "appendLogEntries") return spanOf(action.entries);
  return "message" in action && action.message.type === "appendEntriesCall"
    ? spanOf(action.message.entries)
    : undefined;
}

/** Names entries by their commands, as the stage does, if the first or the last entry has a known command. */
export function commandsText(span: Span | undefined, commands: Commands): string | undefined {
  if (span === undefined) return undefined;
  const first = commands.get(span.first);
  const last = commands.get(span.last);
  if (span.count === 1) return last;
  if (last === undefined) return first && `${span.count} entries from ${first}`;
  return first === undefined ? `${span.count} entries up to ${last}` : `${first} to ${last}`;
}

/** A text, followed by a command in parentheses if there is one. */
export function withCommand(text: string, command: string | undefined): string {
  return command === undefined ? text : `${text} (${command})`;
}
