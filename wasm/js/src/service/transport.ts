/** The number of no node. A packet for it is for all nodes that the transport reaches. */
export const EVERYBODY = 0;

/**
 * Why a transport reaches no other node.
 *
 * | Code | Meaning |
 * |---|---|
 * | `no-network` | the browser says that this device has no network |
 * | `unreachable` | no connection can be made: the address is wrong, or the server is down |
 * | `lost` | there was a connection, and it has ended or no longer answers |
 */
export interface Offline {
  readonly code: "no-network" | "unreachable" | "lost";
  /** A sentence that a page can show to people. */
  readonly message: string;
}

/**
 * The way between the nodes. Packets can get lost, come late or come twice.
 *
 * `broadcastChannel()`, `messagePort()`, `webSocket()`, `webRtc()` and `relay()` are transports. To write your own,
 * pass an object with these methods.
 */
export interface Transport {
  /**
   * Sends a packet to the node with this number, or to all nodes. It must not wait.
   *
   * If `to` is 0, or a number whose place the transport does not know, the packet should go to all nodes: that is how a
   * new node finds the others. Nodes with `firstNodes` never send to 0.
   */
  send(to: number, packet: Uint8Array): void;
  /**
   * Calls `receive` with each packet that arrives, from now on. Returns a function that ends this.
   *
   * A transport can call `report` with the reason when this node is cut off, and with `undefined` when it is connected
   * again. Then the status can tell whether this node is offline, or the others are.
   */
  listen(receive: (packet: Uint8Array) => void, report?: (offline: Offline | undefined) => void): () => void;
}
