import { LED } from "../board.js";
import { PIN_COUNT, SUPPLY } from "../pins.js";

/** A unit, and its value in the unit of the result. */
type Unit = readonly [name: RegExp, factor: number];

const DURATIONS: readonly Unit[] = [
  [/^ms$/, 1],
  [/^(s|sec|seconds?)$/, 1000],
  [/^(min|minutes?)$/, 60_000],
  [/^(h|hours?)$/, 3_600_000],
];
const LIFETIMES: readonly Unit[] = [
  [/^days?$/, 1 / 365.25],
  [/^years?$/, 1],
];
const VOLTS: readonly Unit[] = [
  [/^v$/, 1],
  [/^mv$/, 1e-3],
];

/** A comment, a text in straight or typographic quotes, or a word. */
const TOKEN = /#.*|["“][^"”]*["”]|'[^']*'|\S+/g;
const QUOTED = /^(?:["“].*["”]|'.*')$/;

/** The tokens of a line of a script, consumed from left to right. */
export class Tokens {
  private readonly remaining: string[];
  /** The line without its comment. */
  readonly line: string;

  constructor(line: string) {
    this.remaining = (line.match(TOKEN) ?? []).filter((token) => !token.startsWith("#"));
    this.line = this.remaining.join(" ");
  }

  get isEmpty(): boolean {
    return this.remaining.length === 0;
  }

  fail(expected: string): never {
    throw new Error(
      `expected ${expected}, found ${this.isEmpty ? "the end of the line" : `\`${this.remaining.join(" ")}\``}`,
    );
  }

  /** Takes the next token if it is one of these. */
  take<T extends string>(...choices: T[]): T | undefined {
    const choice = choices.find((word) => word === this.remaining[0]?.toLowerCase());
    if (choice !== undefined) this.remaining.shift();
    return choice;
  }

  expect<T extends string>(...choices: T[]): T {
    return this.take(...choices) ?? this.fail(new Intl.ListFormat("en", { type: "disjunction" }).format(choices));
  }

  /** Takes the next token if it is a whole number in this range. */
  number(min: number, max: number, pattern = /^(\d+)$/): number | undefined {
    const number = Number(pattern.exec(this.remaining[0] ?? "")?.[1]);
    if (Number.isNaN(number) || number < min || number > max) return undefined;
    this.remaining.shift();
    return number;
  }

  pin(alternatives = ""): number {
    const last = PIN_COUNT - 1;
    if (this.take("lamp")) return LED;
    return this.number(0, last, /^gp(?:io)?(\d+)$/i) ?? this.fail(`a pin from GP0 to GP${last}${alternatives}`);
  }

  /** Takes the next token if it is in quotes. */
  quoted(): string | undefined {
    return QUOTED.test(this.remaining[0] ?? "") ? this.remaining.shift()?.slice(1, -1) : undefined;
  }

  /** Takes a text in quotes, or else the rest of the line. */
  text(what: string): string {
    return this.isEmpty ? this.fail(what) : (this.quoted() ?? this.remaining.splice(0).join(" "));
  }

  milliseconds(): number {
    return this.quantity(DURATIONS) ?? this.fail("a time such as 200 ms, 1.5 s, 2 min or 1 h");
  }

  years(): number {
    return this.quantity(LIFETIMES) ?? this.fail("a time such as 90 days or 10 years");
  }

  /** A voltage; undefined for an open pin. */
  volts(): number | undefined {
    const level = this.take("low", "high", "open");
    if (level !== undefined) return { low: 0, high: SUPPLY, open: undefined }[level];
    // With a tolerance for the rounding of millivolts.
    return this.quantity(VOLTS, SUPPLY + 1e-9) ?? this.fail(`low, high, open, or a voltage from 0 V to ${SUPPLY} V`);
  }

  private quantity(units: readonly Unit[], max = Number.MAX_SAFE_INTEGER): number | undefined {
    const [, number, gap, unit = ""] = /^(\d*\.?\d+)( ?)(\S+)/.exec(this.remaining.join(" ")) ?? [];
    const [, factor] = units.find(([name]) => name.test(unit.toLowerCase())) ?? [];
    if (factor === undefined) return undefined;
    const value = Number(number) * factor;
    if (value > max) return undefined;
    // `200ms` is one token, and `200 ms` is two.
    this.remaining.splice(0, gap === "" ? 1 : 2);
    return value;
  }
}
