// Compares a state with its copy through `save` and `load`.

/** The parts of an object by name. Keys and members that are objects have no name, so their order counts. */
function partsOf(value: object): Map<string, unknown> {
  const parts = new Map<string, unknown>();
  const nameOf = (key: unknown, at: number): string => {
    if (Object(key) === key) return `[entry ${at}]`;
    return `[${typeof key === "string" ? JSON.stringify(key) : String(key)}]`;
  };
  if (value instanceof Map || value instanceof Set) {
    for (const [key, part] of value.entries()) parts.set(nameOf(key, parts.size), part);
  }
  if (value instanceof Date) parts.set(".getTime()", value.getTime());
  for (const [key, part] of Object.entries(value)) parts.set(`.${key}`, part);
  return parts;
}

/**
 * Returns the path of a part in which a copy differs from the original, such as `["milk"].tags`. Private fields and
 * functions are not compared, and a part that is `undefined` counts as missing.
 */
export function findDifference(original: unknown, copy: unknown): string | undefined {
  const pending = [{ path: "", original, copy }];
  const visited = new Set<object>();
  for (const { path, original, copy } of pending) {
    if (original === copy || Object.is(original, copy) || typeof original === "function") continue;
    if (typeof original !== "object" || typeof copy !== "object" || original === null || copy === null) return path;
    if (visited.has(original)) continue;
    visited.add(original);
    if (Object.prototype.toString.call(original) !== Object.prototype.toString.call(copy)) return path;
    const [before, after] = [partsOf(original), partsOf(copy)];
    for (const name of new Set([...before.keys(), ...after.keys()]))
      pending.push({ path: path + name, original: before.get(name), copy: after.get(name) });
  }
  return undefined;
}
