import { bytes } from "../../check.js";
import { BROADCAST, type Offline, type Transport } from "../base/transport.js";
import { bundle, unbundle } from "./bundle.js";
import { type ControlMessage, decodeControl, encodeControl } from "./control.js";

/** A node ID, and the ID of that node's cluster or 0. */
export interface Sender {
  readonly id: number;
  readonly cluster: number;
}

/** A received control message. */
export interface Envelope {
  readonly to: number;
  readonly from: Sender;
  readonly message: ControlMessage;
}

/**
 * The packet header is that of `wasm/src/service/packet.rs`, which relays use for routing. It has the cluster ID in
 * place of the store ID, and kinds that nodes with `firstNodes` ignore.
 */
const FORMAT = 0x72;
const [TO, FROM, CLUSTER, KIND, HEADER_BYTES] = [1, 9, 17, 25, 26];
const [FOR_NODE, CONTROL] = [16, 18];

/** The most control messages that are queued while the node does not run. Further messages are dropped. */
const MAX_INBOX = 1_024;

/** The transport of a member. Raft packets pass only within a cluster; control messages also pass between clusters. */
export class MemberLink {
  readonly #name: string;
  readonly #transport: Transport | undefined;
  readonly #wake: () => void;
  /** When each node of this cluster was last heard. */
  readonly #heardMs = new Map<number, number>();
  /** The node's packets that wait for {@link flush}, by receiver. */
  readonly #outgoing = new Map<number, Uint8Array[]>();
  #unlisten = (): void => {};
  #own: Sender = { id: 0, cluster: 0 };
  #receive: ((packet: Uint8Array) => void) | undefined;
  #inbox: Envelope[] = [];
  /** Whether a control message or a change of `offline` has arrived since {@link takeInbox}. */
  hasInput = false;
  /** Why the transport is offline, if it reports that. */
  offline: Offline | undefined;
  /**
   * The members that are away. They get no packets, which a relay would broadcast, until they announce their return.
   */
  away: ReadonlySet<number> = new Set();

  /** `wake` is called whenever {@link hasInput} is set. */
  constructor(name: string, transport: Transport | undefined, wake: () => void) {
    this.#name = name;
    this.#transport = transport;
    this.#wake = () => {
      this.hasInput = true;
      wake();
    };
  }

  get hasTransport(): boolean {
    return this.#transport !== undefined;
  }

  open(): void {
    if (this.#transport === undefined) return;
    this.#unlisten = this.#transport.listen(
      (packet) => this.#onPacket(bytes(packet, "the packet")),
      (offline) => {
        this.offline = offline;
        this.#wake();
      },
    );
  }

  close(): void {
    this.#unlisten();
  }

  /** Returns the transport for a new node. Its packets wait for {@link flush}. */
  forNode(own: Sender): Transport {
    this.#own = own;
    this.#heardMs.clear();
    this.#outgoing.clear();
    this.#inbox = [];
    this.away = new Set();
    return {
      send: (to, packet) => {
        if (own.cluster === 0 || this.away.has(to)) return;
        if (!this.#outgoing.has(to)) this.#outgoing.set(to, []);
        this.#outgoing.get(to)!.push(packet);
      },
      listen: (receive) => {
        this.#receive = receive;
        return () => {
          this.#receive = undefined;
        };
      },
    };
  }

  /** Sends the node's packets in bundles, so that commands keep their order on any transport. */
  flush(): void {
    for (const [to, packets] of this.#outgoing) {
      this.#outgoing.delete(to);
      for (const content of bundle(packets)) this.#send(to, this.#own, FOR_NODE, content);
    }
  }

  sendControl(to: number, message: ControlMessage, from = this.#own): void {
    if (this.hasTransport) this.#send(to, from, CONTROL, encodeControl(this.#name, message));
  }

  /** Returns the control messages that have arrived since the last call. */
  takeInbox(): Envelope[] {
    this.hasInput = false;
    return this.#inbox.splice(0);
  }

  /** Returns the time since a node of this cluster was last heard. */
  silenceMs(id: number): number {
    return id === this.#own.id ? 0 : performance.now() - (this.#heardMs.get(id) ?? -Infinity);
  }

  #send(to: number, from: Sender, kind: number, content: Uint8Array): void {
    const packet = new Uint8Array(HEADER_BYTES + content.length);
    const header = new DataView(packet.buffer);
    header.setUint8(0, FORMAT);
    header.setBigUint64(TO, BigInt(to), true);
    header.setBigUint64(FROM, BigInt(from.id), true);
    header.setBigUint64(CLUSTER, BigInt(from.cluster), true);
    header.setUint8(KIND, kind);
    packet.set(content, HEADER_BYTES);
    this.#transport?.send(to, packet);
  }

  #onPacket(packet: Uint8Array): void {
    const kind = packet[KIND];
    if (packet[0] !== FORMAT || (kind !== FOR_NODE && kind !== CONTROL)) return;
    const header = new DataView(packet.buffer, packet.byteOffset);
    const number = (at: number): number => Number(header.getBigUint64(at, true));
    const [to, from] = [number(TO), { id: number(FROM), cluster: number(CLUSTER) }];
    if (from.id === BROADCAST || !Number.isSafeInteger(from.id) || !Number.isSafeInteger(from.cluster)) return;
    const isSameCluster = from.cluster === this.#own.cluster && from.cluster !== 0;
    // Only a packet that this node could respond to counts as a sign of life.
    if (isSameCluster && (to === this.#own.id || to === BROADCAST)) this.#heardMs.set(from.id, performance.now());
    if (kind === FOR_NODE) {
      if (!isSameCluster || to !== this.#own.id) return;
      for (const content of unbundle(packet.subarray(HEADER_BYTES))) this.#receive?.(content);
      return;
    }
    const message = decodeControl(this.#name, packet.subarray(HEADER_BYTES));
    if (message === undefined || this.#inbox.length >= MAX_INBOX) return;
    this.#inbox.push({ to, from, message });
    this.#wake();
  }
}
