// The packets of a comparison. Their header is that of `wasm/src/service/packet.rs`, with kinds that the module ignores.

const FORMAT = 0x72;
const [TO, FROM, CLUSTER, KIND, INDEX, FIRST, SECOND, HEADER_BYTES] = [1, 9, 17, 25, 26, 34, 38, 42];
const [CHECKSUM, ASK, PART, DIFFERED] = [22, 24, 26, 28];

/** A state travels in parts, and each request brings a few of them: transports drop what they cannot buffer. */
export const [PART_BYTES, MAX_PARTS] = [1 << 15, 32];
/** A large state is compared, and fetched, at most once in ten seconds for each megabyte. */
export const BYTES_PER_MS = 100;
export const RETRY_MS = 1_000;

/** The checksum of the leader's state after the log entry at `index`, under this version of the application. */
export interface ChecksumMessage {
  readonly type: "checksum";
  readonly index: number;
  readonly version: number;
  readonly value: number;
}

/** Asks for a state at `index` or later. `offset` counts only for a state at `index` itself. */
export interface AskMessage {
  readonly type: "ask";
  readonly index: number;
  readonly version: number;
  readonly offset: number;
  /** How many parts to send, up to {@link MAX_PARTS}. */
  readonly parts: number;
}

/** A part of the state at `index`, which has `total` bytes. */
export interface PartMessage {
  readonly type: "part";
  readonly index: number;
  readonly offset: number;
  readonly total: number;
  readonly bytes: Uint8Array;
}

/** `differed` tells the leader that a follower has applied commands by other rules. */
export type Message = ChecksumMessage | AskMessage | PartMessage | { readonly type: "differed" };

export type Send = (to: number, message: Message) => void;

/** A packet for this node. `message` is `undefined` for the engine's packets. */
export interface Received {
  readonly from: number;
  readonly cluster: number;
  readonly message: Message | undefined;
}

function fieldsOf(message: Message): [kind: number, index: number, first: number, second: number] {
  switch (message.type) {
    case "checksum":
      return [CHECKSUM, message.index, message.version, message.value];
    case "ask":
      return [ASK, message.index, message.version, message.offset];
    case "part":
      return [PART, message.index, message.offset, message.total];
    case "differed":
      return [DIFFERED, 0, 0, 0];
  }
}

function contentOf(message: Message): ArrayLike<number> {
  if (message.type === "part") return message.bytes;
  return message.type === "ask" ? [message.parts] : [];
}

export function encodePacket(to: number, from: number, cluster: number, message: Message): Uint8Array<ArrayBuffer> {
  const [kind, index, first, second] = fieldsOf(message);
  const content = contentOf(message);
  const bytes = new Uint8Array(HEADER_BYTES + content.length);
  const header = new DataView(bytes.buffer);
  header.setUint8(0, FORMAT);
  header.setBigUint64(TO, BigInt(to), true);
  header.setBigUint64(FROM, BigInt(from), true);
  header.setBigUint64(CLUSTER, BigInt(cluster), true);
  header.setUint8(KIND, kind);
  header.setBigUint64(INDEX, BigInt(index), true);
  header.setUint32(FIRST, first, true);
  header.setUint32(SECOND, second, true);
  bytes.set(content, HEADER_BYTES);
  return bytes;
}

/** Returns `undefined` unless the packet is for the node `id`. */
export function decodePacket(bytes: Uint8Array, id: number): Received | undefined {
  if (bytes[0] !== FORMAT || bytes.length <= KIND) return undefined;
  const header = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const number = (at: number): number => Number(header.getBigUint64(at, true));
  if (number(TO) !== id) return undefined;
  const message = (): Message | undefined => {
    if (bytes.length < HEADER_BYTES) return undefined;
    const [index, first, second] = [number(INDEX), header.getUint32(FIRST, true), header.getUint32(SECOND, true)];
    switch (bytes[KIND]) {
      case CHECKSUM:
        return { type: "checksum", index, version: first, value: second };
      case ASK:
        return {
          type: "ask",
          index,
          version: first,
          offset: second,
          parts: Math.min(bytes[HEADER_BYTES] ?? 1, MAX_PARTS),
        };
      case PART:
        // A copy, because a transport can reuse its buffer.
        return {
          type: "part",
          index,
          offset: first,
          total: second,
          bytes: new Uint8Array(bytes.subarray(HEADER_BYTES)),
        };
      case DIFFERED:
        return { type: "differed" };
      default:
        return undefined;
    }
  };
  return { from: number(FROM), cluster: number(CLUSTER), message: message() };
}
