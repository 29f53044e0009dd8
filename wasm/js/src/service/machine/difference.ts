// Compares a state with its copy through `save` and `load`. This can run at each write, so paths are built on demand.
import { isPlainObject } from "../base/json.js";

/** A part of the state, and the part of the copy in the same place. */
interface Pair {
  readonly original: unknown;
  readonly copy: unknown;
  readonly parent: Pair | undefined;
  /** A property name, an array index, or the key of an entry in a `Map` or `Set`. */
  readonly key: unknown;
  readonly isEntry: boolean;
}

type Visit = (key: unknown, original: unknown, copy: unknown, isEntry: boolean) => void;
type Collection = Map<unknown, unknown> | Set<unknown>;

const isObject = (value: unknown): value is Record<string, unknown> => typeof value === "object" && value !== null;

/** Engines, and releases of one engine, round `**`, `Math.sin` and others differently. This many digits count. */
export const SURE_DIGITS = 9;
/** A number with more characters than this is the result of a calculation, and not a price. */
export const MAX_EXACT_LENGTH = 15;

function differsByRounding(a: unknown, b: unknown): boolean {
  if (typeof a !== "number" || typeof b !== "number" || (Number.isSafeInteger(a) && Number.isSafeInteger(b)))
    return false;
  return (
    Math.abs(a - b) <= Math.abs(a) / 10 ** SURE_DIGITS && Math.max(`${a}`.length, `${b}`.length) > MAX_EXACT_LENGTH
  );
}

/** Returns whether two parts differ as items or values do, and not as the shapes of two states. */
function differsByValue(a: unknown, b: unknown, parent: unknown): boolean {
  return (!isObject(a) && typeof a === typeof b) || (Array.isArray(parent) && (a === undefined || b === undefined));
}

function pathOf(last: Pair): string {
  let path = "";
  for (let pair = last; pair.parent !== undefined; pair = pair.parent) {
    const { key, isEntry } = pair;
    path = (isEntry ? `[${typeof key === "string" ? JSON.stringify(key) : String(key)}]` : `.${key}`) + path;
  }
  return path;
}

/** Keys and members that are objects have no name, so their order counts. */
function entriesOf(collection: Collection): Map<unknown, unknown> {
  const entries = new Map<unknown, unknown>();
  for (const [key, value] of collection.entries()) {
    if (Object(key) === key) entries.set(`entry ${entries.size}`, { key, value });
    else entries.set(key, value);
  }
  return entries;
}

function haveSameClass(original: object, copy: object): boolean {
  if (Object.getPrototypeOf(original) === Object.getPrototypeOf(copy)) return true;
  // Objects of another realm, or from before a hot reload, have other prototypes.
  return isPlainObject(original) ? isPlainObject(copy) : original.constructor?.name === copy.constructor?.name;
}

/** Visits the parts of two objects of the same class. */
function visitParts(original: Record<string, unknown>, copy: Record<string, unknown>, visit: Visit): void {
  if (original instanceof Map || original instanceof Set) {
    const [before, after] = [entriesOf(original), entriesOf(copy as unknown as Collection)];
    for (const [key, part] of before) visit(key, part, after.get(key), true);
    for (const [key, part] of after) if (!before.has(key)) visit(key, undefined, part, true);
  } else if (original instanceof Date) {
    visit("getTime()", Number(original), Number(copy), false);
  } else if (ArrayBuffer.isView(original) || (Array.isArray(original) && Object.isFrozen(original))) {
    visit("length", original.length, copy.length, false);
    for (let at = 0; at < Number(original.length); at += 1) visit(at, original[at], copy[at], false);
    return;
  }
  for (const key of Object.keys(original)) visit(key, original[key], copy[key], false);
  for (const key of Object.keys(copy)) if (!Object.hasOwn(original, key)) visit(key, undefined, copy[key], false);
}

/**
 * Returns the path of a part in which a copy differs from the original, such as `["milk"].tags`. A mutable object that
 * is in two places must be one object in the copy too. Private fields and the code of functions are not compared, and a
 * part that is `undefined` counts as missing. With `allowsNewFields`, a plain object of the copy can have more fields.
 * With `allowsRounding`, the last digits of fractions do not count. With `allowsNewValues`, only the shape counts.
 */
export function findDifference(
  state: unknown,
  restored: unknown,
  { allowsNewFields = false, allowsRounding = false, allowsNewValues = false } = {},
): string | undefined {
  const pending: Pair[] = [];
  const copies = new Map<object, object>();
  let parent: Pair | undefined;
  const visit: Visit = (key, original, copy, isEntry) => {
    if (allowsNewFields && original === undefined && parent && isPlainObject(parent.original as object)) return;
    if (original === copy || Object.is(original, copy)) return;
    if (allowsRounding && differsByRounding(original, copy)) return;
    if (allowsNewValues && differsByValue(original, copy, parent?.original)) return;
    pending.push({ original, copy, parent, key, isEntry });
  };
  visit("", state, restored, false);
  for (const pair of pending) {
    const { original, copy } = pair;
    if (typeof original === "function" && typeof copy === "function") continue;
    if (!isObject(original) || !isObject(copy) || !haveSameClass(original, copy)) return pathOf(pair);
    const earlier = copies.get(original);
    if (earlier === undefined) {
      copies.set(original, copy);
      parent = pair;
      visitParts(original, copy, visit);
    } else if (earlier !== copy && !Object.isFrozen(original)) {
      return pathOf(pair);
    }
  }
  return undefined;
}

/** Returns a structured clone, if that equals the state. It stands in for a copy through a `save` that throws. */
export function cloneExactly<State>(state: State): State | undefined {
  try {
    const clone = structuredClone(state);
    return findDifference(state, clone) === undefined ? clone : undefined;
  } catch {
    return undefined;
  }
}
