// Validates the arguments of a cluster's methods.
import { count, describe } from "../../check.js";
import { warnOnce } from "../../warn.js";

/** The highest number of nodes. */
export const MOST_NODES = 9;

export const DEFAULT_SPEED = 0.02;

/** Describes what was passed in place of a number. Form fields and `dataset` give strings. */
export function got(value: unknown): string {
  return `got ${describe(value)}${typeof value === "string" ? ": convert it with Number(…)" : ""}`;
}

export function id(node: unknown): number {
  if (typeof node !== "number") throw new TypeError(`node must be a number such as 1, ${got(node)}`);
  return count(node, "node");
}

export function newId(node: number): number {
  if (node > MOST_NODES) throw new RangeError(`node must be from 1 to ${MOST_NODES}, got ${node}`);
  if (node === 0) warnOnce("a new node", `needs a number from 1 to ${MOST_NODES}, got 0`);
  return id(node);
}

function isTime(time: unknown): time is number {
  return typeof time === "number" && time >= 0 && time <= Number.MAX_SAFE_INTEGER;
}

/** Returns a time in whole microseconds. */
export function checkTime(time: unknown): number {
  if (isTime(time)) return Math.round(time);
  throw new RangeError(`time must be a number of microseconds from 0, ${got(time)}`);
}

/** Like {@link checkTime}, but only warns. */
export function coerceTime(caller: string, time: unknown): number {
  if (!isTime(time)) warnOnce(caller, `takes its time as a number of microseconds from 0, ${got(time)}`);
  return isTime(Number(time)) ? Math.round(Number(time)) : 0;
}

export function coerceSpeed(speed: unknown): number {
  const usable = Number.isFinite(Number(speed)) ? Math.max(0, Number(speed)) : DEFAULT_SPEED;
  if (usable !== speed) warnOnce("play", `takes its speed as a number from 0, as in play(0.02), ${got(speed)}`);
  return usable;
}
