// Checksums of states. Nodes compare them, so they are a wire format.
import type { Application, SavedState } from "./application.js";
import { MAX_EXACT_LENGTH, SURE_DIGITS } from "./difference.js";

const [QUOTE, COMMA, BACKSLASH, OPEN_ARRAY, CLOSE_ARRAY, OPEN_OBJECT, CLOSE_OBJECT] = [34, 44, 92, 91, 93, 123, 125];

function mix(hash: number, value: number): number {
  const product = Math.imul(hash ^ value, 0x9e37_79b1);
  return product ^ (product >>> 15);
}

const [DOT, ZERO, NINE] = [46, 48, 57];
const isDigit = (code: number): boolean => code >= ZERO && code <= NINE;

function mixText(hash: number, text: string, start: number, end: number): number {
  for (let at = start; at < end; at += 1) hash = mix(hash, text.charCodeAt(at));
  return hash;
}

/** Returns the position after the digits that begin at `start`. */
function endOfNumber(text: string, start: number): number {
  let end = start + 1;
  while (end < text.length && (isDigit(text.charCodeAt(end)) || text.charCodeAt(end) === DOT)) end += 1;
  return end;
}

/** A long fraction is rounded, because each mismatch between two engines costs a transfer of the state. */
function mixNumber(hash: number, text: string, start: number, end: number): number {
  const long = end - start > MAX_EXACT_LENGTH ? text.slice(start, end) : "";
  if (!long.includes(".")) return mixText(hash, text, start, end);
  const rounded = String(Number(Number(long).toPrecision(SURE_DIGITS)));
  return mixText(hash, rounded, 0, rounded.length);
}

/** Hashes the result of `JSON.stringify`, whatever the order of the keys and the last digits of fractions. */
function hashJson(text: string): number {
  let hash = 1;
  /** The sum of the hashes of the current object's properties, which is the same in any order. */
  let sum = 0;
  /** The number of arrays that are open in the current property. Outside all objects, no comma ends a property. */
  let arrays = 1;
  /** These three values for each enclosing object. */
  const outer: number[] = [];
  for (let at = 0; at < text.length; at += 1) {
    let code = text.charCodeAt(at);
    if (code === QUOTE) {
      do {
        hash = mix(hash, code);
        if (code === BACKSLASH) hash = mix(hash, text.charCodeAt(++at));
        code = text.charCodeAt(++at);
      } while (code !== QUOTE && at < text.length);
    } else if (isDigit(code)) {
      const end = endOfNumber(text, at);
      hash = mixNumber(hash, text, at, end);
      at = end - 1;
      continue;
    } else if (code === COMMA && arrays === 0) {
      sum = (sum + mix(hash, 0)) | 0;
      hash = mix(1, OPEN_OBJECT);
      continue;
    } else if (code === OPEN_ARRAY || code === CLOSE_ARRAY) {
      arrays += code === OPEN_ARRAY ? 1 : -1;
    } else if (code === OPEN_OBJECT) {
      outer.push(arrays, sum, hash);
      hash = 1;
      sum = arrays = 0;
    } else if (code === CLOSE_OBJECT) {
      hash = mix(mix(outer.pop()!, OPEN_OBJECT), (sum + mix(hash, 0)) | 0);
      sum = outer.pop()!;
      arrays = outer.pop()!;
    }
    hash = mix(hash, code);
  }
  return hash;
}

export function hashSaved(saved: SavedState): number {
  return (typeof saved === "string" ? hashJson(saved) : saved.reduce(mix, 1)) >>> 0;
}

/**
 * Returns the checksum of the state that `save` saves, or `undefined` if `save` fails or equal states can have different
 * checksums. That costs less if it is the `expected` one.
 */
export function checksumOf<State, Command>(
  application: Application<State, Command>,
  save: () => SavedState,
  expected?: number,
  mayLoadChange = application.isMutable,
): number | undefined {
  try {
    const saved = save();
    const value = hashSaved(saved);
    if (!mayLoadChange || value === expected) return value;
    // A node that has loaded a snapshot must not seem to differ from a node that has not.
    const reloaded = application.save(application.load(saved));
    return reloaded === saved || hashSaved(reloaded) === value ? value : undefined;
  } catch {
    return undefined; // A snapshot fails with this error too.
  }
}
