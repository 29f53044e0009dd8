// The limits on nesting and size. They apply only before a command is sent, so stored data beyond them still opens.
import { InvalidValue } from "./json.js";

/** `JSON.stringify` exhausts the stack of Node.js at about 2,200 levels. A node then cannot take a snapshot. */
export const MAX_DEPTH = 1_500;
/** A node needs several times this much memory for a snapshot. */
export const MAX_LENGTH = 1 << 27;

/** The levels of arrays and objects in a value, and roughly its length as JSON. */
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

/** A frozen part is measured once, unless that is as quick as looking it up. */
const measured = new WeakMap<object, Extent>();
const isWorthKeeping = ({ depth, length }: Extent): boolean => depth >= 4 || length >= 1_024;
/** Ends the walk in a circle, which an older state can have inside a frozen object. */
const ENDLESS = 100_000;
const NUMBER_LENGTH = 4;

function levelOf(object: object): Level {
  if (Array.isArray(object)) return { object, parts: object, next: 0, depth: 1, length: 2 };
  let length = 2;
  for (const key in object) length += key.length + 3;
  return { object, parts: Object.values(object), next: 0, depth: 1, length };
}

function add(level: Level, part: Extent): void {
  level.depth = Math.max(level.depth, part.depth + 1);
  level.length += part.length + 1;
}

/** Measures a JSON value. It can be deeper than the call stack, so this function must not be recursive. */
export function measure(value: unknown): Extent {
  const path = [levelOf([value])];
  for (let level = path[0]!; path.length < ENDLESS; level = path.at(-1)!) {
    if (level.next < level.parts.length) {
      const part = level.parts[level.next++];
      if (typeof part !== "object" || part === null) {
        level.length += typeof part === "string" ? part.length + 3 : NUMBER_LENGTH;
        continue;
      }
      const known = measured.get(part);
      if (known === undefined) path.push(levelOf(part));
      else add(level, known);
      continue;
    }
    const { object, depth, length } = path.pop()!;
    if (path.length === 0) return { depth: depth - 1, length };
    if (isWorthKeeping(level) && Object.isFrozen(object)) measured.set(object, { depth, length });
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
