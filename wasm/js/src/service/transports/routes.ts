import { BROADCAST } from "../base/transport.js";

/** A connection that carries packets. */
export interface Link {
  send(packet: Uint8Array): void;
}

/** The receiver and the sender of a packet. */
export interface Header {
  readonly to: number;
  readonly from: number;
}

/** The first byte of a packet, and the length of its header; see `wasm/src/service/packet.rs`. */
export const FORMAT = 0x72;
export const HEADER_BYTES = 26;

/** A route expires after this time without a packet, since the node may have moved to another link. */
const ROUTE_TTL_MS = 1_000;

/** Reads the header of a packet. Returns `undefined` for other bytes. */
export function readHeader(packet: Uint8Array): Header | undefined {
  if (packet[0] !== FORMAT || packet.length < HEADER_BYTES) return undefined;
  const view = new DataView(packet.buffer, packet.byteOffset);
  return { to: Number(view.getBigUint64(1, true)), from: Number(view.getBigUint64(9, true)) };
}

/** A routing table that learns from incoming packets which link leads to which node. */
export class Routes {
  readonly #routes = new Map<number, { readonly link: Link; readonly heardMs: number }>();
  /** The nodes that have used each direct link. */
  readonly #senders = new Map<Link, Set<number>>();

  /** Records the link on which a packet has arrived. A relayed route does not replace another live route. */
  learn(from: number, link: Link, via: "direct" | "relayed"): void {
    if (via === "direct") this.#senders.set(link, (this.#senders.get(link) ?? new Set<number>()).add(from));
    if (via === "direct" || (this.#linkTo(from) ?? link) === link)
      this.#routes.set(from, { link, heardMs: performance.now() });
  }

  /** Forgets the nodes behind a link that has ended. */
  forget(link: Link): void {
    this.#senders.delete(link);
    for (const [id, route] of this.#routes) if (route.link === link) this.#routes.delete(id);
  }

  /**
   * Returns the link that leads to a node if `links` contains it, and otherwise every link that might lead there. So
   * packets for absent members do not burden the direct links of other members.
   */
  choose(to: number, links: readonly Link[]): readonly Link[] {
    if (to === BROADCAST) return links;
    const route = this.#linkTo(to);
    if (route !== undefined && links.includes(route)) return [route];
    return links.filter((link) => this.#senders.get(link)?.has(to) ?? true);
  }

  #linkTo(id: number): Link | undefined {
    const route = this.#routes.get(id);
    return route !== undefined && performance.now() - route.heardMs < ROUTE_TTL_MS ? route.link : undefined;
  }
}
