import { describe } from "../check.js";

/** Whether an object is neither an array nor an instance of a class. */
function isPlainObject(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

/** Describes an object by its class. */
function classOf(value: object): string {
  const Class = value.constructor;
  return typeof Class === "function" && Class.name !== "" ? `a ${Class.name}` : describe(value);
}

/** Whether a value needs no further check: a JSON primitive or, with `trustsFrozen`, a frozen array or plain object. */
function isChecked(value: unknown, trustsFrozen: boolean): boolean {
  if (typeof value !== "object")
    return typeof value === "string" || typeof value === "boolean" || Number.isFinite(value);
  return value === null || (trustsFrozen && Object.isFrozen(value) && (Array.isArray(value) || isPlainObject(value)));
}

/** An array or object whose parts are being checked. An array has no `keys`. */
interface Level {
  readonly object: object;
  readonly keys: readonly string[] | undefined;
  readonly parts: unknown[];
  next: number;
}

/**
 * Checks that a value survives a round trip through JSON, and freezes it deeply.
 *
 * Frozen parts have been checked before, so a new state costs only its new parts, and can grow deeper than the call
 * stack. A loaded state is checked as a whole, so this function must not be recursive.
 */
export function freezeJson<T>(value: T, name: string, advice: string): T {
  return walk(value, name, advice, false);
}

/** Checks all parts of a caller's value, which can be a reactive proxy, and returns a deeply frozen copy. */
export function copyJson<T>(value: T, name: string, advice: string): T {
  return walk(value, name, advice, true);
}

function copyOf({ object, keys, parts }: Level): object {
  if (keys === undefined) return parts;
  const copy = Object.fromEntries(keys.map((key, at) => [key, parts[at]]));
  return Object.setPrototypeOf(copy, Object.getPrototypeOf(object));
}

function walk<T>(value: T, name: string, advice: string, copies: boolean): T {
  /** The objects from `value` down to the part that is being checked. */
  const path: Level[] = [];
  const ancestors = new Set<object>();
  const refuse = (what: string): never => {
    const steps = path.map(({ keys, next }) => (keys === undefined ? `[${next - 1}]` : `.${keys[next - 1]}`));
    throw new TypeError(`${name}${steps.join("")} is ${what}, which JSON does not keep: ${advice}`);
  };
  const enter = (object: unknown): void => {
    if (typeof object !== "object" || object === null) return refuse(describe(object));
    if (!Array.isArray(object) && !isPlainObject(object)) return refuse(classOf(object));
    if (ancestors.has(object)) return refuse("a circular reference");
    ancestors.add(object);
    const [keys, parts] = Array.isArray(object) ? [undefined, object] : [Object.keys(object), Object.values(object)];
    path.push({ object, keys, parts: copies ? [...parts] : parts, next: 0 });
  };
  if (!isChecked(value, !copies)) enter(value);
  for (let level = path.at(-1); level !== undefined; level = path.at(-1)) {
    const { object, keys, parts } = level;
    let at = level.next;
    // JSON leaves out a property that is `undefined`, but would change such an element.
    while (at < parts.length && (isChecked(parts[at], !copies) || (keys !== undefined && parts[at] === undefined)))
      at += 1;
    level.next = at + 1;
    if (at < parts.length) {
      enter(parts[at]);
      continue;
    }
    const frozen = Object.freeze(copies ? copyOf(level) : object);
    ancestors.delete(object);
    path.pop();
    const parent = path.at(-1);
    if (parent === undefined) return frozen as T;
    if (copies) parent.parts[parent.next - 1] = frozen;
  }
  return value;
}
