import { object } from "../../check.js";
import { got } from "./arguments.js";
import type { Range } from "./chance.js";
import { directiveLine } from "./directive.js";

/** The simulated environment. All times are in simulated microseconds. */
export interface Settings {
  /** The seed of all random values. Default 1. */
  readonly seed: number;
  /** Shortest and longest time that a message takes. Default 9,000 to 15,000. */
  readonly latency: Range;
  /** Number of lost messages per thousand. Default 0. */
  readonly loss: number;
  /** Time that a write takes. Default 3,000. */
  readonly disk: number;
  /** Heartbeat interval of leaders. Default 50,000. */
  readonly heartbeat: number;
  /** Shortest and longest election timeout. Default 150,000 to 300,000. */
  readonly election: Range;
}

/** The defaults. */
export const DEFAULTS: Settings = {
  seed: 1,
  latency: [9_000, 15_000],
  loss: 0,
  disk: 3_000,
  heartbeat: 50_000,
  election: [150_000, 300_000],
};

type Setting = keyof Settings;

/** The settings after a directive; `undefined` if it does not set a setting, or has an invalid value. */
export function changeSetting(settings: Settings, name: string, values: readonly number[]): Settings | undefined {
  if (!Object.hasOwn(settings, name) || !values.every((value) => Number.isSafeInteger(value) && value >= 0))
    return undefined;
  const isRange = Array.isArray(settings[name as Setting]);
  const [first, second] = values;
  if (first === undefined || values.length !== (isRange ? 2 : 1)) return undefined;
  if (isRange) return second! < first ? undefined : { ...settings, [name]: [first, second!] };
  const isNeverZero = name === "heartbeat";
  return isNeverZero && first === 0 ? undefined : { ...settings, [name]: first };
}

/** Returns the directives for these settings, such as `#: latency 9000 15000`. */
export function settingLines(settings: Partial<Settings>): string[] {
  return Object.entries(settings).map(([name, value]) => directiveLine(name, ...[value].flat()));
}

/** Validates settings that a user has passed. */
export function checkSettings(value: unknown): Partial<Settings> {
  const given = Object.entries(object(value, "settings")).filter(([, setting]) => setting !== undefined);
  for (const [name, setting] of given) {
    const names = Object.keys(DEFAULTS);
    if (!names.includes(name)) throw new TypeError(`there is no setting ${name}: use ${names.join(", ")}`);
    if (changeSetting(DEFAULTS, name, [setting].flat() as number[]) !== undefined) continue;
    const wanted = Array.isArray(DEFAULTS[name as Setting]) ? "[LEAST, MOST] in microseconds" : "a whole number from 0";
    throw new RangeError(`${name} must be ${name === "heartbeat" ? "a whole number from 1" : wanted}, ${got(setting)}`);
  }
  return Object.fromEntries(given);
}
