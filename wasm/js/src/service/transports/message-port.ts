import { describe, object } from "../../check.js";
import type { Transport } from "../base/transport.js";

/** A `MessagePort`, a worker, or anything else with these methods. */
export interface Port {
  postMessage(packet: Uint8Array): void;
  addEventListener(type: "message", listener: (event: { readonly data: unknown }) => void): void;
  removeEventListener(type: "message", listener: (event: { readonly data: unknown }) => void): void;
  /** Only a `MessagePort` has this. */
  start?(): void;
}

/**
 * Connects a node with others through a port to each: `messagePort({ 2: portToNode2, 3: portToNode3 })`.
 *
 * Packets from a port can be for any node, so a port can also lead to a router. Packets for a node without a port go to
 * all ports.
 */
export function messagePort(ports: Readonly<Record<number, Port>>): Transport {
  for (const [id, port] of Object.entries(object(ports, "ports"))) {
    if (typeof (port as Port | undefined)?.postMessage !== "function") {
      throw new TypeError(`ports[${id}] must be a MessagePort, got ${describe(port)}`);
    }
  }
  return {
    send(to, packet) {
      const port = ports[to];
      for (const each of port === undefined ? new Set(Object.values(ports)) : [port]) each.postMessage(packet);
    },
    listen(receive) {
      const listener = ({ data }: { readonly data: unknown }): void => receive(data as Uint8Array);
      const all = new Set(Object.values(ports));
      for (const port of all) {
        port.addEventListener("message", listener);
        port.start?.();
      }
      return () => all.forEach((port) => port.removeEventListener("message", listener));
    },
  };
}
