import { describe, object } from "../../check.js";
import { addresses } from "./address.js";
import { type Dialer, socketClass } from "./dialer.js";
import { type Link, Routes, headOf } from "./routes.js";
import { type Socket, SocketLink } from "./socket.js";
import { EVERYBODY, type Transport } from "../transport.js";
import { type WebSocketOptions, dialAll } from "./web-socket.js";

/** The server side of `webSocket()`. It is also the transport of a node in the same program. */
export interface Relay extends Transport {
  /**
   * Takes a connection, such as that of the package ws: `server.on("connection", relay.connect)`.
   *
   * Each connection can act as any node: authenticate its user first.
   */
  readonly connect: (socket: Socket) => void;
}

export interface RelayOptions extends WebSocketOptions {
  /** The addresses of the relays of the other servers. The node in this program connects to each of them. */
  readonly others?: readonly string[];
}

/** The number of beats that a node can be silent. It is generous, because an upload shows no progress. */
const PATIENCE = 30;

/**
 * Passes packets on between nodes in browsers and programs elsewhere, which cannot reach each other. It ends connections
 * that have not answered its pings for a minute.
 *
 * ```ts
 * import { relay } from "raftbare/service/node";
 * import { WebSocketServer } from "ws";
 *
 * const nodes = relay();
 * new WebSocketServer({ port: 8080, maxPayload: 2 ** 21 }).on("connection", nodes.connect);
 * ```
 */
export function relay(options: RelayOptions = {}): Relay {
  const given = object(options, "the argument");
  const others = addresses(given.others ?? [], "others[]");
  const Class = others.length === 0 ? undefined : socketClass(given, "relay({ others, WebSocket })");
  const routes = new Routes();
  const guests = new Set<Link>();
  /** The node in this program. Its number is known from its first packet. */
  let own:
    | { readonly receive: (packet: Uint8Array) => void; readonly dialers: Dialer[]; id: number | undefined }
    | undefined;

  // Only the packets of guests are passed on, and only to guests. So no packet goes round in a circle of relays.
  const forward = (packet: Uint8Array, sender: Link): void => {
    const head = headOf(packet);
    if (head === undefined || head.from === EVERYBODY) return;
    routes.learn(head.from, sender, "direct");
    own?.receive(packet);
    if (head.to === own?.id) return;
    for (const link of routes.choose(head.to, [...guests])) if (link !== sender) link.send(packet);
  };
  return {
    connect: (socket) => {
      if (typeof (socket as Socket | undefined)?.addEventListener !== "function") {
        throw new TypeError(`connect needs a WebSocket, got ${describe(socket)}`);
      }
      const guest: Link = new SocketLink(socket, PATIENCE, {
        receive: (packet) => forward(packet, guest),
        end() {
          guests.delete(guest);
          routes.forget(guest);
        },
      });
      guests.add(guest);
    },
    send(to, packet) {
      if (own !== undefined) own.id = headOf(packet)?.from;
      for (const link of routes.choose(to, [...guests, ...(own?.dialers ?? [])])) link.send(packet);
    },
    listen(receive) {
      if (own !== undefined) throw new Error("a node uses this relay already: others need connections of their own");
      const dialers = Class === undefined ? [] : dialAll(others, Class, routes, receive);
      own = { receive, dialers, id: undefined };
      return () => {
        own = undefined;
        for (const dialer of dialers) dialer.close();
      };
    },
  };
}
