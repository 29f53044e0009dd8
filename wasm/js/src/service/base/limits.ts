// The limits on nesting and size. They apply only before a command is sent, so stored data beyond them still opens.
import { InvalidValue } from "./json.js";

/** `JSON.stringify` exhausts the stack of Node.js at about 2,200 levels. A node then cannot take a snapshot. */
export const MAX_DEPTH = 1_500;
/** A node needs several times this much memory for a snapshot. */
export const MAX_LENGTH = 1 << 27;

/** The levels of arrays and objects in a value, and its length as JSON in characters, without escapes. */
export interface Extent {
  readonly depth: number;
  readonly length: number;
}

/** An array or object whose parts are being measured. */
interface Level {
  readonly object: object;
  readonly parts: readonly unknown[];
  next: number;
  depth: number;
  length: number;
}

/** An immutable part is measured once. A `WeakMap` in V8 becomes very slow beyond two million keys, so small parts are forgotten. */
const largeParts = new WeakMap<object, Extent>();
let smallParts = { extents: new WeakMap<object, Extent>(), count: 0 };
const [LARGE_LENGTH, MAX_SMALL_PARTS] = [1_024, 1_000_000];

function remember(object: object, extent: Extent): void {
  if (extent.length >= LARGE_LENGTH) return void largeParts.set(object, extent);
  if (smallParts.count === MAX_SMALL_PARTS) smallParts = { extents: new WeakMap(), count: 0 };
  smallParts.extents.set(object, extent);
  smallParts.count += 1;
}

/** Ends the walk in a circle, which an older state can have inside a frozen object. */
const ENDLESS = 100_000;

function levelOf(object: object): Level {
  if (Array.isArray(object)) return { object, parts: object, next: 0, depth: 1, length: 2 };
  const keys = Object.keys(object);
  const length = keys.reduce((sum, key) => sum + key.length + 3, 2);
  return { object, parts: keys.map((key) => (object as Record<string, unknown>)[key]), next: 0, depth: 1, length };
}

function add(level: Level, part: Extent): void {
  level.depth = Math.max(level.depth, part.depth + 1);
  level.length += part.length + 1;
}

/**
 * Measures a JSON value. It can be deeper than the call stack, so this function must not be recursive.
 *
 * With `isImmutable`, no part changes later, although the application may have frozen only the outermost.
 */
export function measure(value: unknown, isImmutable = false): Extent {
  const path = [levelOf([value])];
  for (let level = path[0]!; path.length < ENDLESS; level = path.at(-1)!) {
    if (level.next < level.parts.length) {
      const part = level.parts[level.next++];
      if (typeof part !== "object" || part === null) {
        level.length += typeof part === "string" ? part.length + 3 : String(part).length + 1;
        continue;
      }
      const known = smallParts.extents.get(part) ?? largeParts.get(part);
      if (known === undefined) path.push(levelOf(part));
      else add(level, known);
      continue;
    }
    const { object, depth, length } = path.pop()!;
    if (path.length === 0) return { depth: depth - 1, length };
    if (isImmutable || Object.isFrozen(object)) remember(object, { depth, length });
    add(path.at(-1)!, level);
  }
  return { depth: Infinity, length: Infinity };
}

/** Returns a command or a query, unless it is nested too deeply. */
export function checkNesting<T>(value: T, name: string): T {
  if (measure(value).depth <= MAX_DEPTH) return value;
  throw new InvalidValue(`${name} has more than 1,500 levels of arrays and objects: make it flatter`);
}

/** Throws if a state exceeds a limit, and is further beyond it than the state before. */
export function checkGrowth(next: Extent, before: () => Extent): void {
  if (next.depth > MAX_DEPTH && next.depth > before().depth) {
    const advice = "keep a chain, such as an undo history, in an array";
    throw new InvalidValue(`the state would have more than 1,500 levels of arrays and objects: ${advice}`);
  }
  if (next.length > MAX_LENGTH && next.length > before().length)
    throw new InvalidValue("the state would be larger than 128 MiB: remove data first");
}
