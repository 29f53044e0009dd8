import type { Origin, Person } from "./cluster-identity.js";
import { LONGEST_LABEL, LONGEST_TICKET } from "./options.js";

/** A message between members besides the log, as JSON. Notes can get lost, so all of them are repeated. */
export type Note =
  /** To everybody, from a node that has no leader. */
  | { readonly type: "here" }
  /** To everybody, and in answer to `here`. */
  | { readonly type: "lead"; readonly origin?: Origin | undefined }
  /** To a leader, from a node that wants to be a member, or to have this label. */
  | { readonly type: "ask"; readonly label?: string | undefined; readonly ticket?: string | undefined }
  | { readonly type: "welcome"; readonly people: readonly Person[] }
  | { readonly type: "refuse"; readonly isFull: boolean }
  /** From the leader to its members. */
  | { readonly type: "people"; readonly people: readonly Person[] };

type Fields = Readonly<Record<string, unknown>>;

const isText = (value: unknown, longest: number): boolean =>
  value === undefined || (typeof value === "string" && value.length <= longest);

function isPerson({ id, label, isPresent, since, stays }: Fields): boolean {
  const hasFlags = typeof isPresent === "boolean" && typeof stays === "boolean";
  return (
    Number.isSafeInteger(id) && Number(id) > 0 && isText(label, LONGEST_LABEL) && typeof since === "number" && hasFlags
  );
}

function isNote({ type, origin, label, ticket, people }: Fields): boolean {
  switch (type) {
    case "lead":
      return (
        origin === undefined || ["cluster", "term", "index"].every((key) => typeof (origin as Fields)[key] === "number")
      );
    case "ask":
      return isText(label, LONGEST_LABEL) && isText(ticket, LONGEST_TICKET);
    case "welcome":
    case "people":
      return Array.isArray(people) && people.every(isPerson);
    default:
      return type === "here" || type === "refuse";
  }
}

/** Notes carry the name of their service, so that several services can share a relay. */
export function encodeNote(name: string, note: Note): Uint8Array {
  return new TextEncoder().encode(JSON.stringify([name, note]));
}

/** Returns nothing if the bytes are no note of this service. */
export function decodeNote(name: string, bytes: Uint8Array): Note | undefined {
  try {
    const [service, note] = JSON.parse(new TextDecoder().decode(bytes)) as [unknown, Fields];
    return service === name && isNote(note) ? (note as Note) : undefined;
  } catch {
    return undefined;
  }
}
