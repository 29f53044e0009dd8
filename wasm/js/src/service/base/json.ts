import { describe } from "../../check.js";

/** A value that a service cannot store, as opposed to an exception of the application. */
export class InvalidValue extends TypeError {}

/** Whether an object is neither an array nor an instance of a class. */
export function isPlainObject(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

/** Whether an instance of a class shows all its data in its own fields, as far as that can be seen. */
function isDataClass(value: object): boolean {
  if (Object.prototype.toString.call(value) !== "[object Object]" || Object.keys(value).length === 0) return false;
  return !("toJSON" in value) || JSON.stringify(value) === JSON.stringify({ ...value });
}

/** Describes an object by its class. */
function classOf(value: object): string {
  const Class = value.constructor;
  return typeof Class === "function" && Class.name !== "" ? `a ${Class.name}` : describe(value);
}

function isPrimitive(value: unknown): boolean {
  return value === null || typeof value === "string" || typeof value === "boolean" || Number.isFinite(value);
}

/** Describes what JSON loses of an array or plain object, apart from the parts that a walk visits. */
function hiddenLoss({ object, keys, parts }: Level): string | undefined {
  if (typeof (object as { toJSON?: unknown }).toJSON === "function") return "an object with `toJSON`";
  // In V8, this call and the next together take a quarter of the time of `Reflect.ownKeys`.
  const hasSymbols = Object.getOwnPropertySymbols(object).length > 0;
  if (keys !== undefined) {
    const hasHidden = hasSymbols || Object.getOwnPropertyNames(object).length > keys.length;
    return hasHidden ? "an object with a symbol or a hidden property" : undefined;
  }
  // Only the `Array.prototype` of some realm is itself an array.
  if (!Array.isArray(Object.getPrototypeOf(object))) return classOf(object);
  return hasSymbols || Object.values(object).length > parts.length ? "an array with named properties" : undefined;
}

/** An array or object whose parts are being checked. An array has no `keys`. */
interface Level {
  readonly object: object;
  /** What the previous state has in this place. */
  readonly previous: Readonly<Record<string | number, unknown>> | undefined;
  readonly keys: readonly string[] | undefined;
  readonly parts: unknown[];
  next: number;
}

/** How a walk treats arrays and objects. */
interface Rules {
  /** Whether an object needs no check. */
  readonly trusts?: (object: object) => boolean;
  /** Whether a part needs no check if this object of the previous state has it in the same place. Default: yes. */
  readonly trustsPartsOf?: (previous: object) => boolean;
  readonly isStrict?: boolean;
  readonly allowsBigInt?: boolean;
  readonly allowsDataClass?: boolean;
  /** Whether the results of `finish` replace the parts. */
  readonly copies?: boolean;
  /** Called when all parts of an object have passed. */
  readonly finish?: (level: Level) => unknown;
}

const isFrozenJson = (object: object): boolean =>
  Object.isFrozen(object) && (Array.isArray(object) || isPlainObject(object));

/** Shorter arrays and objects are checked again faster than they are remembered. */
const MANY_PARTS = 64;
/** Long arrays and objects whose parts have passed {@link freezeJson}. One that the application has frozen can hold anything. */
const frozenHere = new WeakSet<object>();

const FREEZING: Rules = {
  trusts: isFrozenJson,
  trustsPartsOf: (previous) => frozenHere.has(previous),
  finish({ object, parts }) {
    if (parts.length >= MANY_PARTS) frozenHere.add(object);
    return Object.freeze(object);
  },
};

/**
 * Checks the parts of a value that are not frozen, and freezes them. With the `previous` state, that takes less time.
 *
 * This decides the outcome of committed commands, so it must accept exactly what all releases accept.
 * {@link findLoss} finds the rest.
 */
export function freezeJson<T>(value: T, name: string, advice: string, previous?: unknown): T {
  return walk(value, name, advice, FREEZING, previous);
}

/** Freezes a result of `JSON.parse` with all its parts, which need no check. */
export function freezeParsed<T>(value: T): T {
  const pending: unknown[] = [value];
  while (pending.length > 0) {
    const next = pending.pop();
    if (typeof next !== "object" || next === null) continue;
    for (const part of Array.isArray(next) ? next : Object.values(next)) pending.push(part);
    Object.freeze(next);
  }
  return value;
}

/** Like {@link freezeJson}, but freezes nothing. */
export function checkJson(value: unknown, name: string, advice: string): void {
  walk(value, name, advice, { trusts: isFrozenJson });
}

/** Checks all parts of a caller's value, which can be a reactive proxy, and returns a deeply frozen copy. */
export function copyJson<T>(value: T, name: string, advice: string): T {
  return walk(value, name, advice, { copies: true, finish: (level) => Object.freeze(copyOf(level)) });
}

/** Like {@link copyJson}, for a value that is only sent, so that an instance of a class can go as its fields. */
export function copyToSend<T>(value: T, name: string, advice: string, allowsBigInt = false): T {
  return walk(value, name, advice, { allowsBigInt, allowsDataClass: true, copies: true, finish: copyOf });
}

/** A `WeakSet` in V8 becomes very slow beyond two million objects. */
const MAX_REMEMBERED = 1_000_000;
/** Parts of states that have passed {@link findLoss}, so that they can move without another check. */
let passed = { objects: new WeakSet<object>(), count: 0 };

const STRICT_FOR_NEW_PARTS: Rules = {
  isStrict: true,
  trusts: (object) => passed.objects.has(object),
  finish({ object }) {
    if (passed.count === MAX_REMEMBERED) passed = { objects: new WeakSet(), count: 0 };
    passed.objects.add(object);
    passed.count += 1;
  },
};

/**
 * Returns the error for the first part of a value that a round trip through JSON changes, even in a frozen object.
 * With `previous`, both values must be immutable, and only new parts are checked.
 *
 * Harmless changes pass: `-0` becomes `0`, a getter becomes its value, and a property that is `undefined` disappears.
 */
export function findLoss(value: unknown, name: string, advice: string, previous?: unknown): unknown {
  try {
    walk(value, name, advice, previous === undefined ? { isStrict: true } : STRICT_FOR_NEW_PARTS, previous);
    return undefined;
  } catch (error) {
    return error; // Also that of a getter, or of a revoked proxy.
  }
}

function copyOf({ object, keys, parts }: Level): object {
  if (keys === undefined) return parts;
  const copy = Object.fromEntries(keys.map((key, at) => [key, parts[at]]));
  return Object.setPrototypeOf(copy, Object.getPrototypeOf(object));
}

/** A walk refuses the first hole, and a sparse array can have billions of holes after that one. */
function copyUpToHole(array: readonly unknown[]): unknown[] {
  const copy: unknown[] = [];
  for (const item of array) {
    copy.push(item);
    if (item === undefined) break;
  }
  return copy;
}

/** A state can grow deeper than the call stack, so this function must not be recursive. */
function walk<T>(value: T, name: string, advice: string, rules: Rules, previousValue?: unknown): T {
  const { trusts, trustsPartsOf, isStrict, allowsBigInt = false, copies, finish } = rules;
  /** The objects from `value` down to the part that is being checked. */
  const path: Level[] = [];
  /** Those of them that contain another object, which most objects do not. */
  const ancestors = new Set<object>();
  const refuse = (what: string): never => {
    const steps = path.map(({ keys, next }) => (keys === undefined ? `[${next - 1}]` : `.${keys[next - 1]}`));
    throw new InvalidValue(`${name}${steps.join("")} is ${what}, which JSON does not keep: ${advice}`);
  };
  const isChecked = (part: unknown, previous: unknown): boolean =>
    typeof part === "object" && part !== null
      ? part === previous || trusts?.(part) === true
      : isPrimitive(part) || (allowsBigInt && typeof part === "bigint");
  const enter = (object: unknown, previous: unknown): void => {
    if (typeof object !== "object" || object === null) return refuse(describe(object));
    if (!Array.isArray(object) && !isPlainObject(object) && !(rules.allowsDataClass && isDataClass(object)))
      return refuse(classOf(object));
    if (ancestors.has(object)) return refuse("a circular reference");
    const keys = Array.isArray(object) ? undefined : Object.keys(object);
    const parts = !Array.isArray(object) ? Object.values(object) : copies ? copyUpToHole(object) : object;
    const level = { object, previous: previous as Level["previous"], keys, parts, next: 0 };
    const loss = isStrict ? hiddenLoss(level) : undefined;
    if (loss !== undefined) return refuse(loss);
    path.push(level);
  };
  if (!isChecked(value, trustsPartsOf ? undefined : previousValue)) enter(value, previousValue);
  for (let level = path.at(-1); level !== undefined; level = path.at(-1)) {
    const { object, previous, keys, parts } = level;
    const trusted = previous !== undefined && trustsPartsOf?.(previous) === false ? undefined : previous;
    let at = level.next;
    for (; at < parts.length; at += 1) {
      const part = parts[at];
      // Most items of a long array are unchanged. This access is faster than the one that also takes keys.
      if (keys === undefined && typeof part === "object" && part === trusted?.[at]) continue;
      // JSON leaves out a property that is `undefined`, but would change such an element.
      if (!isChecked(part, trusted?.[keys?.[at] ?? at]) && !(keys && part === undefined)) break;
    }
    level.next = at + 1;
    if (at < parts.length) {
      ancestors.add(object);
      enter(parts[at], previous?.[keys?.[at] ?? at]);
      continue;
    }
    const finished = finish?.(level);
    ancestors.delete(object);
    path.pop();
    if (!copies) continue;
    const parent = path.at(-1);
    if (parent === undefined) return finished as T;
    parent.parts[parent.next - 1] = finished;
  }
  return value;
}
