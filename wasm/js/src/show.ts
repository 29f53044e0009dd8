/** The name of the method that `console.log` of node, Bun and Deno calls. */
const INSPECT = Symbol.for("nodejs.util.inspect.custom");

type Inspect = (value: unknown, options: object) => string;

/**
 * Makes the instances of a class readable for developer tools: `console.log` writes `name` and the result of `view`.
 *
 * Vue wraps objects in proxies unless they have a tag of their own. A proxy has no private fields, so methods of a
 * wrapped instance would throw.
 */
export function show<T extends object>(prototype: T, name: string, view: (instance: T) => unknown): void {
  function inspected(this: T, _depth: number, options: object, inspect: Inspect): string {
    try {
      const shown = view(this);
      return `${name} ${typeof shown === "string" ? shown : inspect(shown, options)}`;
    } catch (error) {
      return `${name} (${(error as Error).message})`; // freed, or behind a proxy: logging must not throw
    }
  }
  Object.defineProperty(prototype, Symbol.toStringTag, { value: name });
  Object.defineProperty(prototype, INSPECT, { value: inspected });
}

/**
 * Replacer for `JSON.stringify` that writes bigints as decimal text. Messages, actions and positions are plain objects
 * with bigints, for which `JSON.stringify` throws a `TypeError` without it.
 *
 * This is for logs. Send and store messages with {@link encodeMessage}.
 *
 * ```ts
 * JSON.stringify({ term: 3n, index: 17n }, jsonReplacer); // '{"term":"3","index":"17"}'
 * ```
 */
export function jsonReplacer(_key: string, value: unknown): unknown {
  return typeof value === "bigint" ? `${value}` : value;
}

/** A copy made of plain objects, arrays, strings, numbers and booleans. */
export function plain(value: object): unknown {
  return JSON.parse(JSON.stringify(value, jsonReplacer));
}
