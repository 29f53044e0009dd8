import { FORMAT, HEAD_BYTES, type Head, headOf } from "./routes.js";

/** A message with which browsers set up a connection. Its numbers are those of transports, not of nodes. */
export type Note = Head & ({ readonly type: "hello" } | Description);

/** An offer or its answer. Both have the same number as `call`. */
export interface Description {
  readonly type: "offer" | "answer";
  readonly call: number;
  readonly sdp: string;
}

/** The last byte of the head of a note. Relays pass such a packet on, and nodes ignore it. */
const KIND = 0xfe;
const PREFIX = "raftbare1:";

/** Returns a number from 1 that nobody else draws. */
export function draw(): number {
  const [bits] = crypto.getRandomValues(new BigUint64Array(1));
  return Number(bits! >> 12n) + 1;
}

export function packetOf({ to, from, ...content }: Note): Uint8Array {
  const json = new TextEncoder().encode(JSON.stringify(content));
  const packet = new Uint8Array(HEAD_BYTES + json.length);
  const view = new DataView(packet.buffer);
  view.setUint8(0, FORMAT);
  view.setBigUint64(1, BigInt(to), true);
  view.setBigUint64(9, BigInt(from), true);
  view.setUint8(HEAD_BYTES - 1, KIND);
  packet.set(json, HEAD_BYTES);
  return packet;
}

/** Reads a note. Returns nothing for another packet. */
export function noteIn(packet: Uint8Array): Note | undefined {
  const head = headOf(packet);
  if (head === undefined || packet[HEAD_BYTES - 1] !== KIND || !Number.isSafeInteger(head.from)) return undefined;
  try {
    const { type, call, sdp } = JSON.parse(new TextDecoder().decode(packet.subarray(HEAD_BYTES))) as Record<
      string,
      unknown
    >;
    if (type === "hello") return { ...head, type };
    const isWhole = (type === "offer" || type === "answer") && typeof call === "number" && typeof sdp === "string";
    return isWhole ? { ...head, type, call, sdp } : undefined;
  } catch {
    return undefined;
  }
}

/** Returns a note as one line that people can copy. */
export function textOf(note: Note): string {
  return PREFIX + btoa(String.fromCharCode(...packetOf(note)));
}

/** Reads a text of {@link textOf}, also if a mail program has wrapped it. Returns nothing for another text. */
export function noteInText(text: string): Note | undefined {
  const line = text.replace(/\s/g, "");
  try {
    const bytes = Uint8Array.from(atob(line.slice(PREFIX.length)), (byte) => byte.charCodeAt(0));
    return line.startsWith(PREFIX) ? noteIn(bytes) : undefined;
  } catch {
    return undefined;
  }
}
