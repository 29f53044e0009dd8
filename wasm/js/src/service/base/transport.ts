import type { Bytes } from "../../bytes.js";

/** The broadcast address, which is not a node ID. A packet for it goes to all nodes that the transport reaches. */
export const BROADCAST = 0;

/**
 * Why a transport reaches no other node.
 *
 * | Code | Meaning |
 * |---|---|
 * | `no-network` | the browser says that this device has no network |
 * | `unreachable` | no connection can be made: the address is wrong, or the server is down or refuses it |
 * | `lost` | there was a connection, and it has ended or no longer answers |
 */
export interface Offline {
  readonly code: "no-network" | "unreachable" | "lost";
  /** A sentence that a page can show to its users. */
  readonly message: string;
}

/**
 * Carries packets between nodes. Packets may be lost, delayed or duplicated.
 *
 * `broadcastChannel()`, `messagePort()`, `webSocket()`, `webRtc()` and `relay()` are transports. To write your own,
 * pass an object with these methods.
 */
export interface Transport {
  /** Lets tabs compare their transports. @internal */
  readonly address?: string | undefined;
  /**
   * Sends a packet to the node with this ID, or to all nodes. Must not block.
   *
   * If `to` is 0, or an ID for which the transport has no route, the packet should go to all nodes: that is how a new
   * node discovers its peers. Nodes with `firstNodes` never send to 0.
   */
  send(to: number, packet: Bytes): void;
  /**
   * Calls `receive` with each packet that arrives from now on. Returns a function that stops listening. The
   * service can call `listen` again after that.
   *
   * A transport can call `report` with the reason when this node is cut off, and with `undefined` when it is connected
   * again. Then the status can tell whether this node is offline, or the others are.
   */
  listen(receive: (packet: Uint8Array) => void, report?: (offline: Offline | undefined) => void): () => void;
}
