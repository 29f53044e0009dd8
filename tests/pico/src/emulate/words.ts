import { LAMP } from "../board.js";
import { PIN_COUNT, SUPPLY } from "../pins.js";

/** A unit, and its value in the unit of the result. */
type Unit = readonly [name: RegExp, factor: number];

const TIMES: readonly Unit[] = [
  [/^ms$/, 1],
  [/^(s|sec|seconds?)$/, 1000],
  [/^(min|minutes?)$/, 60_000],
  [/^(h|hours?)$/, 3_600_000],
];
const LIVES: readonly Unit[] = [
  [/^days?$/, 1 / 365.25],
  [/^years?$/, 1],
];
const VOLTS: readonly Unit[] = [
  [/^v$/, 1],
  [/^mv$/, 1e-3],
];

/** A comment, a text in straight or typographic quotes, or a word. */
const WORD = /#.*|["“][^"”]*["”]|'[^']*'|\S+/g;
const QUOTED = /^(?:["“].*["”]|'.*')$/;

/** The words of a line of a script, taken from left to right. */
export class Words {
  private readonly left: string[];
  /** The line without its comment. */
  readonly line: string;

  constructor(line: string) {
    this.left = (line.match(WORD) ?? []).filter((word) => !word.startsWith("#"));
    this.line = this.left.join(" ");
  }

  get isEmpty(): boolean {
    return this.left.length === 0;
  }

  fail(expected: string): never {
    throw new Error(
      `expected ${expected}, found ${this.isEmpty ? "the end of the line" : `\`${this.left.join(" ")}\``}`,
    );
  }

  /** Takes the next word if it is one of these. */
  take<T extends string>(...choices: T[]): T | undefined {
    const choice = choices.find((word) => word === this.left[0]?.toLowerCase());
    if (choice !== undefined) this.left.shift();
    return choice;
  }

  need<T extends string>(...choices: T[]): T {
    return this.take(...choices) ?? this.fail(new Intl.ListFormat("en", { type: "disjunction" }).format(choices));
  }

  /** Takes the next word if it is a whole number in this range. */
  number(least: number, most: number, form = /^(\d+)$/): number | undefined {
    const number = Number(form.exec(this.left[0] ?? "")?.[1]);
    if (!(number >= least && number <= most)) return undefined;
    this.left.shift();
    return number;
  }

  pin(others = ""): number {
    const last = PIN_COUNT - 1;
    if (this.take("lamp")) return LAMP;
    return this.number(0, last, /^gp(?:io)?(\d+)$/i) ?? this.fail(`a pin from GP0 to GP${last}${others}`);
  }

  /** Takes the next word if it is in quotes. */
  quoted(): string | undefined {
    return QUOTED.test(this.left[0] ?? "") ? this.left.shift()?.slice(1, -1) : undefined;
  }

  /** Takes a text in quotes, or else the rest of the line. */
  text(what: string): string {
    return this.isEmpty ? this.fail(what) : (this.quoted() ?? this.left.splice(0).join(" "));
  }

  milliseconds(): number {
    return this.quantity(TIMES) ?? this.fail("a time such as 200 ms, 1.5 s, 2 min or 1 h");
  }

  years(): number {
    return this.quantity(LIVES) ?? this.fail("a time such as 90 days or 10 years");
  }

  /** A voltage; undefined for an open pin. */
  volts(): number | undefined {
    const level = this.take("low", "high", "open");
    if (level !== undefined) return { low: 0, high: SUPPLY, open: undefined }[level];
    // With room for the rounding of millivolts.
    return this.quantity(VOLTS, SUPPLY + 1e-9) ?? this.fail(`low, high, open, or a voltage from 0 V to ${SUPPLY} V`);
  }

  private quantity(units: readonly Unit[], most = Number.MAX_SAFE_INTEGER): number | undefined {
    const [, number, gap, unit = ""] = /^(\d*\.?\d+)( ?)(\S+)/.exec(this.left.join(" ")) ?? [];
    const value = Number(number) * (units.find(([name]) => name.test(unit.toLowerCase()))?.[1] ?? NaN);
    if (!(value <= most)) return undefined;
    this.left.splice(0, gap === "" ? 1 : 2);
    return value;
  }
}
