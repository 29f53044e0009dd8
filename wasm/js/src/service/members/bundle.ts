// Packs several packets into one, so that a transport cannot reorder them.

/** The size limit of a bundle. A single packet that is longer gets a bundle of its own. */
const MAX_BYTES = 1 << 16;
const PREFIX_BYTES = 4;

/** Packs packets into bundles. Each packet has a length prefix. */
export function bundle(packets: readonly Uint8Array[]): Uint8Array[] {
  const groups: { packets: Uint8Array[]; length: number }[] = [];
  for (const packet of packets) {
    if ((groups.at(-1)?.length ?? Infinity) + PREFIX_BYTES + packet.length > MAX_BYTES)
      groups.push({ packets: [], length: 0 });
    const group = groups.at(-1)!;
    group.packets.push(packet);
    group.length += PREFIX_BYTES + packet.length;
  }
  return groups.map((group) => {
    const bytes = new Uint8Array(group.length);
    const view = new DataView(bytes.buffer);
    let at = 0;
    for (const packet of group.packets) {
      view.setUint32(at, packet.length, true);
      bytes.set(packet, at + PREFIX_BYTES);
      at += PREFIX_BYTES + packet.length;
    }
    return bytes;
  });
}

/** Yields the packets of a bundle, except for a truncated last packet. */
export function* unbundle(bytes: Uint8Array): Generator<Uint8Array> {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  for (let at = 0; at + PREFIX_BYTES <= bytes.length;) {
    const start = at + PREFIX_BYTES;
    at = start + view.getUint32(at, true);
    if (at <= bytes.length) yield bytes.subarray(start, at);
  }
}
