import { describe } from "../check.js";

/** Whether an object is neither an array nor an instance of a class. */
function isPlainObject(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

/** Describes an object by its class. */
function classOf(value: object): string {
  const { constructor } = value;
  return typeof constructor === "function" && constructor.name !== "" ? `a ${constructor.name}` : describe(value);
}

/** Whether a value needs no further look. That is much faster than to make a name for it. */
function isChecked(value: unknown): boolean {
  if (typeof value !== "object") return typeof value === "string" || typeof value === "boolean" || Number.isFinite(value);
  return value === null || (Object.isFrozen(value) && (Array.isArray(value) || isPlainObject(value)));
}

/**
 * Checks that JSON keeps a value as it is, and freezes it, so that it cannot change later.
 *
 * Frozen parts were checked before. So a new state costs only its new parts.
 */
export function plain<T>(value: T, name: string, advice: string): T {
  const refuse = (what: string): never => {
    throw new TypeError(`${name} is ${what}, which JSON does not keep: ${advice}`);
  };
  if (isChecked(value)) return value;
  if (typeof value !== "object" || value === null) return refuse(describe(value));
  if (Array.isArray(value)) {
    for (let at = 0; at < value.length; at += 1) {
      if (!isChecked(value[at])) plain<unknown>(value[at], `${name}[${at}]`, advice);
    }
  } else {
    if (!isPlainObject(value)) return refuse(classOf(value));
    for (const [key, part] of Object.entries(value)) {
      if (part !== undefined && !isChecked(part)) plain<unknown>(part, `${name}.${key}`, advice);
    }
  }
  return Object.freeze(value);
}
