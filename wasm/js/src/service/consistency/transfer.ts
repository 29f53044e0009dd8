// The leader's state on its way to a follower: a hash of the rest, the origin as a line of JSON, and the saved state.
import { hashSaved } from "../machine/checksum.js";
import type { Origin } from "./history.js";
import { PART_BYTES, type PartMessage } from "./packet.js";

const HASH_BYTES = 4;
const LINE_FEED = 10;

export interface LeaderState {
  readonly origin: Origin;
  /** The result of `MachineState.save`. */
  readonly state: Uint8Array;
}

export function encodeTransfer({ origin, state }: LeaderState): Uint8Array {
  const line = new TextEncoder().encode(`${JSON.stringify(origin)}\n`);
  const bytes = new Uint8Array(HASH_BYTES + line.length + state.length);
  bytes.set(line, HASH_BYTES);
  bytes.set(state, HASH_BYTES + line.length);
  new DataView(bytes.buffer).setUint32(0, hashSaved(bytes.subarray(HASH_BYTES)));
  return bytes;
}

/** Collects the parts of one state, in any order. */
export class Download {
  readonly index: number;
  readonly total: number;
  readonly #parts = new Map<number, Uint8Array>();
  /** The offset of the first missing part. */
  offset = 0;

  constructor({ index, total }: PartMessage) {
    this.index = index;
    this.total = total;
  }

  get isComplete(): boolean {
    return this.offset >= this.total;
  }

  add({ offset, bytes }: PartMessage): void {
    if (offset % PART_BYTES !== 0 || bytes.length !== Math.min(PART_BYTES, this.total - offset)) return;
    this.#parts.set(offset, bytes);
    while (this.#parts.has(this.offset)) this.offset += PART_BYTES;
  }

  /** Returns `undefined` if a part is damaged. */
  decode(): LeaderState | undefined {
    const all = new Uint8Array(this.total);
    for (const [offset, part] of this.#parts) all.set(part, offset);
    const bytes = all.subarray(HASH_BYTES);
    if (bytes.length === 0 || new DataView(all.buffer).getUint32(0) !== hashSaved(bytes)) return undefined;
    const end = bytes.indexOf(LINE_FEED);
    const origin = JSON.parse(new TextDecoder().decode(bytes.subarray(0, end))) as Origin;
    return { origin, state: bytes.subarray(end + 1) };
  }
}
