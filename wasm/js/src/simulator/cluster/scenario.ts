import { directiveLine, isComment, parseDirective } from "./directive.js";
import type { History } from "./history.js";

/** The microseconds between two lines of a scenario that specifies no times. */
const PACE = 20_000;

/** The output of an earlier run, or an indented comment. The simulator refuses any other indented line. */
const SKIPPED = /^ {2}\s*([\d!]|#(?!:))/;

/** The first lines of a run as a script that ends at the time `now`. Rust plays it like this simulator. */
export function scenarioText(history: History, length: number, now: number): string {
  const text: string[] = [];
  let time = 0;
  for (let index = 0; index < length; index += 1) {
    const at = history.at(index);
    if (at !== time) text.push(directiveLine("at", at));
    time = at;
    text.push(history.line(index));
  }
  // A script without any time would be paced.
  if (now > time || (time === 0 && length > 0)) text.push(directiveLine("at", now));
  return text.map((line) => `${line}\n`).join("");
}

interface Line {
  readonly line: string;
  readonly at: number;
  /** The line number, from 1. */
  readonly number: number;
}

/** The lines of a text with their times, and the last time that it names. The output of earlier runs is skipped. */
export function readScenario(text: string): { lines: Line[]; end: number } {
  const lines: Line[] = [];
  const all = text.split(text.includes("\n") ? "\n" : "\r").map((line) => line.trimEnd());
  const hasTimes = all.some((line) => parseDirective(line)?.name === "at");
  let at = 0;
  for (const [index, line] of all.entries()) {
    const number = index + 1;
    if (SKIPPED.test(line) || isComment(line)) continue;
    const directive = parseDirective(line);
    if (directive?.name === "at") {
      const [time, extra] = directive.numbers;
      if (time === undefined || extra !== undefined || !Number.isSafeInteger(time) || time < at) {
        throw new SyntaxError(`line ${number}: no time from ${at} on: "${line}"`);
      }
      at = time;
      continue;
    }
    lines.push({ line, at, number });
    if (!hasTimes) at += PACE;
  }
  return { lines, end: hasTimes ? at : 0 };
}
