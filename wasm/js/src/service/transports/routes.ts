import { EVERYBODY } from "../transport.js";

/** A connection that carries packets. */
export interface Link {
  send(packet: Uint8Array): void;
}

/** The receiver and the sender of a packet. */
export interface Head {
  readonly to: number;
  readonly from: number;
}

/** The first byte of a packet, and the number of bytes before its content; see `wasm/src/service/packet.rs`. */
export const FORMAT = 0x72;
export const HEAD_BYTES = 26;

/** A node that was silent for this time can be behind another link. */
const FRESH_MS = 1_000;

/** Reads the head of a packet. Returns nothing for other bytes. */
export function headOf(packet: Uint8Array): Head | undefined {
  if (packet[0] !== FORMAT || packet.length < HEAD_BYTES) return undefined;
  const view = new DataView(packet.buffer, packet.byteOffset);
  return { to: Number(view.getBigUint64(1, true)), from: Number(view.getBigUint64(9, true)) };
}

/** Learns from the packets that arrive which link leads to which node. */
export class Routes {
  readonly #places = new Map<number, { readonly link: Link; readonly heardMs: number }>();
  /** The nodes that have used each direct link. */
  readonly #senders = new Map<Link, Set<number>>();

  /** Notes the link of a packet. A link through a relay does not replace another link that works. */
  learn(from: number, link: Link, way: "direct" | "relayed"): void {
    if (way === "direct") this.#senders.set(link, (this.#senders.get(link) ?? new Set<number>()).add(from));
    if (way === "direct" || (this.#placeOf(from) ?? link) === link)
      this.#places.set(from, { link, heardMs: performance.now() });
  }

  /** Forgets the nodes behind a link that has ended. */
  forget(link: Link): void {
    this.#senders.delete(link);
    for (const [id, place] of this.#places) if (place.link === link) this.#places.delete(id);
  }

  /**
   * Returns the link that leads to a node if `links` contains it, and otherwise all that can lead there. So the packets for
   * the many members that are away do not burden those that are here.
   */
  choose(to: number, links: readonly Link[]): readonly Link[] {
    if (to === EVERYBODY) return links;
    const place = this.#placeOf(to);
    if (place !== undefined && links.includes(place)) return [place];
    return links.filter((link) => this.#senders.get(link)?.has(to) ?? true);
  }

  #placeOf(id: number): Link | undefined {
    const place = this.#places.get(id);
    return place !== undefined && performance.now() - place.heardMs < FRESH_MS ? place.link : undefined;
  }
}
