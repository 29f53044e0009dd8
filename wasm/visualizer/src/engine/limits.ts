// A few short lines of a scenario can ask for more than a browser can hold, so the page refuses them.
//
// The page's controls can exceed the limits on commands and messages too, for example while a key is held. But they
// add only a few with each line. In a run that the page has saved, such lines do not count.
import type { Step } from "raftbare/simulator";

const MAX_NODES = 32;
const MAX_COMMANDS = 100_000;
const MAX_MESSAGES_IN_FLIGHT = 10_000;
const MAX_ENTRIES_IN_FLIGHT = 1_000_000;

/** The most commands or messages that a control adds with one line. */
const FEW = 32;

function tooMany(limit: number, what: string): string {
  return `this page plays at most ${limit.toLocaleString("en")} ${what}: use fewer, or play the scenario in the simulator`;
}

/** Checks the nodes and commands that the lines name. Call it first, because a line is played as a whole. */
export function checkLines(lines: readonly string[], isSavedByPage: boolean): void {
  let commands = 0;
  let commandsByHand = 0;
  for (const [index, line] of lines.entries()) {
    if (line === "" || line.startsWith("#") || line.startsWith("  ")) continue;
    const proposed = line.startsWith("propose ") ? Number(line.split(" ")[2] ?? 1) : 0;
    if (isSavedByPage && proposed <= FEW) commandsByHand += proposed;
    else commands += proposed;
    // A restart that loses an entry repeats the node's log, with the commands that were proposed by hand.
    let inLogs = 0;
    for (const [, count] of line.matchAll(/cmd\*(\d+)/g)) inLogs += Number(count);
    commands += Math.max(0, inLogs - commandsByHand);

    if (commands > MAX_COMMANDS) throw new SyntaxError(`line ${index + 1}: ${tooMany(MAX_COMMANDS, "commands")}`);
    const namesTooMany = line.match(/\d[\d,]*/g)?.some((ids) => ids.split(",").length > MAX_NODES);
    if (namesTooMany) throw new SyntaxError(`line ${index + 1}: ${tooMany(MAX_NODES, "nodes")}`);
  }
}

/** Checks the nodes and the messages in flight after a line. */
export function checkStep({ before, after }: Step, isSavedByPage: boolean): void {
  if (after.outline.size > MAX_NODES) throw new RangeError(tooMany(MAX_NODES, "nodes"));
  if (isSavedByPage && after.flights.size - before.flights.size <= FEW) return;
  if (after.flights.size > MAX_MESSAGES_IN_FLIGHT) {
    throw new RangeError(tooMany(MAX_MESSAGES_IN_FLIGHT, "messages in flight"));
  }
  let entries = 0;
  for (const { payload } of after.flights.values()) {
    if (payload.type === "message" && "entries" in payload.message) entries += payload.message.entries.length;
  }
  if (entries > MAX_ENTRIES_IN_FLIGHT) throw new RangeError(tooMany(MAX_ENTRIES_IN_FLIGHT, "entries in flight"));
}
