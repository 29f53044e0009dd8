/** A bundle grows to this number of bytes. Only a single packet can be longer. */
const MOST_BYTES = 1 << 16;
const LENGTH = 4;

/** Returns bundles with these packets, each after its length. */
export function bundle(packets: readonly Uint8Array[]): Uint8Array[] {
  const groups: { packets: Uint8Array[]; length: number }[] = [];
  for (const packet of packets) {
    if ((groups.at(-1)?.length ?? Infinity) + LENGTH + packet.length > MOST_BYTES)
      groups.push({ packets: [], length: 0 });
    const group = groups.at(-1)!;
    group.packets.push(packet);
    group.length += LENGTH + packet.length;
  }
  return groups.map((group) => {
    const bytes = new Uint8Array(group.length);
    const view = new DataView(bytes.buffer);
    let at = 0;
    for (const packet of group.packets) {
      view.setUint32(at, packet.length, true);
      bytes.set(packet, at + LENGTH);
      at += LENGTH + packet.length;
    }
    return bytes;
  });
}

/** Returns the whole packets of a bundle. */
export function* unbundle(bytes: Uint8Array): Generator<Uint8Array> {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  for (let at = 0; at + LENGTH <= bytes.length; ) {
    const start = at + LENGTH;
    at = start + view.getUint32(at, true);
    if (at <= bytes.length) yield bytes.subarray(start, at);
  }
}
