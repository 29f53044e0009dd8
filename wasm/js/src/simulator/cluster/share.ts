// Structural sharing, by which frameworks see what has changed. No argument is modified: users may have frozen it.

/**
 * Returns `before` if `next` equals it; else a copy of `next`, in which each part that equals its counterpart in
 * `before` is replaced by that. Counterparts in lists have the same `id`, or the same place. Properties that are named
 * in `finished` are taken as they are.
 */
export function share<T>(before: unknown, next: T, finished: readonly string[] = []): T {
  if (before === next || !isObject(before) || !isObject(next)) return next;
  const known = Array.isArray(before) ? counterparts(before) : (key: string): unknown => before[key];
  const keys = Object.keys(next);
  const copy = (Array.isArray(next) ? [] : {}) as Record<string, unknown>;
  let isSame = keys.length === Object.keys(before).length;
  for (const key of keys) {
    copy[key] = finished.includes(key) ? next[key] : share(known(key, next[key]), next[key], finished);
    isSame &&= copy[key] === before[key];
  }
  return (isSame ? before : copy) as T;
}

/** Whether two values of plain data are deeply equal. */
export function areEqual(one: unknown, other: unknown): boolean {
  return share(one, other) === one;
}

/** Finds the counterpart of an element. */
function counterparts(list: readonly unknown[]): (place: string, element: unknown) => unknown {
  const byName = new Map(list.map((element, place) => [nameOf(String(place), element), element]));
  return (place, element) => byName.get(nameOf(place, element));
}

function nameOf(place: string, element: unknown): unknown {
  return isObject(element) ? (element.id ?? place) : place;
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null;
}
