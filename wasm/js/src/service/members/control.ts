import type { Origin, MemberRecord } from "./cluster-identity.js";
import { MAX_LABEL_LENGTH, MAX_TICKET_LENGTH } from "../runtime/member-options.js";

/** A message between members outside Raft, sent as JSON. Control messages can be lost, so all of them are repeated. */
export type ControlMessage =
  /** Discovery: broadcast by a node that has no leader. */
  | { readonly type: "here" }
  /** The leader's announcement: broadcast, and sent in response to `here`. */
  | { readonly type: "lead"; readonly origin?: Origin | undefined }
  /** A join request: sent to the leader by a node that wants to be a member, or to change its label. */
  | { readonly type: "ask"; readonly label?: string | undefined; readonly ticket?: string | undefined }
  | { readonly type: "welcome"; readonly people: readonly MemberRecord[] }
  | { readonly type: "refuse"; readonly isFull: boolean }
  /** The member records: sent by the leader to its members. */
  | { readonly type: "people"; readonly people: readonly MemberRecord[] };

type Fields = Readonly<Record<string, unknown>>;

const isText = (value: unknown, maxLength: number): boolean =>
  value === undefined || (typeof value === "string" && value.length <= maxLength);

function isMemberRecord({ id, label, isPresent, since, stays }: Fields): boolean {
  const hasFlags = typeof isPresent === "boolean" && typeof stays === "boolean";
  return (
    Number.isSafeInteger(id) &&
    Number(id) > 0 &&
    isText(label, MAX_LABEL_LENGTH) &&
    typeof since === "number" &&
    hasFlags
  );
}

function isControlMessage({ type, origin, label, ticket, people }: Fields): boolean {
  switch (type) {
    case "lead":
      return (
        origin === undefined || ["cluster", "term", "index"].every((key) => typeof (origin as Fields)[key] === "number")
      );
    case "ask":
      return isText(label, MAX_LABEL_LENGTH) && isText(ticket, MAX_TICKET_LENGTH);
    case "welcome":
    case "people":
      return Array.isArray(people) && people.every(isMemberRecord);
    default:
      return type === "here" || type === "refuse";
  }
}

/** A control message carries the service name, so that several services can share a relay. */
export function encodeControl(name: string, message: ControlMessage): Uint8Array {
  return new TextEncoder().encode(JSON.stringify([name, message]));
}

/** Returns `undefined` unless the bytes are a valid control message of this service. */
export function decodeControl(name: string, bytes: Uint8Array): ControlMessage | undefined {
  try {
    const [service, message] = JSON.parse(new TextDecoder().decode(bytes)) as [unknown, Fields];
    return service === name && isControlMessage(message) ? (message as ControlMessage) : undefined;
  } catch {
    return undefined;
  }
}
