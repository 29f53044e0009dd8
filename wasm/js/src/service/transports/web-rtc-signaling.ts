import { FORMAT, HEADER_BYTES, type Header, readHeader } from "./routes.js";

/** A message with which browsers set up a connection. `to` and `from` are mesh IDs, not node IDs. */
export type SignalingMessage = Header & ({ readonly type: "hello" } | Description);

/** An SDP offer or answer. An answer has the `call` ID of its offer. */
export interface Description {
  readonly type: "offer" | "answer";
  readonly call: number;
  readonly sdp: string;
}

/**
 * The packet kind of a signaling message, in the header's last byte. Relays forward such packets, and nodes ignore
 * them.
 */
const KIND = 0xfe;
const PREFIX = "raftbare1:";

/** Returns a random ID of 52 bits, never 0. */
export function randomId(): number {
  const [bits] = crypto.getRandomValues(new BigUint64Array(1));
  return Number(bits! >> 12n) + 1;
}

export function encodeSignaling({ to, from, ...content }: SignalingMessage): Uint8Array {
  const json = new TextEncoder().encode(JSON.stringify(content));
  const packet = new Uint8Array(HEADER_BYTES + json.length);
  const view = new DataView(packet.buffer);
  view.setUint8(0, FORMAT);
  view.setBigUint64(1, BigInt(to), true);
  view.setBigUint64(9, BigInt(from), true);
  view.setUint8(HEADER_BYTES - 1, KIND);
  packet.set(json, HEADER_BYTES);
  return packet;
}

/** Decodes a signaling message. Returns `undefined` for any other packet. */
export function decodeSignaling(packet: Uint8Array): SignalingMessage | undefined {
  const header = readHeader(packet);
  if (header === undefined || packet[HEADER_BYTES - 1] !== KIND || !Number.isSafeInteger(header.from)) return undefined;
  try {
    const { type, call, sdp } = JSON.parse(new TextDecoder().decode(packet.subarray(HEADER_BYTES))) as Record<
      string,
      unknown
    >;
    if (type === "hello") return { ...header, type };
    const isWhole = (type === "offer" || type === "answer") && typeof call === "number" && typeof sdp === "string";
    return isWhole ? { ...header, type, call, sdp } : undefined;
  } catch {
    return undefined;
  }
}

/** Encodes an invitation or its answer as one line that a user can copy. */
export function encodeInvitation(message: SignalingMessage): string {
  return PREFIX + encodeSignaling(message).toBase64();
}

/**
 * Decodes the result of {@link encodeInvitation}, even if a mail client has wrapped it. Returns `undefined` for other
 * texts.
 */
export function decodeInvitation(text: string): SignalingMessage | undefined {
  const line = text.replace(/\s/g, "");
  try {
    const bytes = Uint8Array.fromBase64(line.slice(PREFIX.length));
    return line.startsWith(PREFIX) ? decodeSignaling(bytes) : undefined;
  } catch {
    return undefined;
  }
}
