import { bytes } from "../../check.js";
import { EVERYBODY, type Offline, type Transport } from "../transport.js";
import { bundle, unbundle } from "./bundle.js";
import { type Note, decodeNote, encodeNote } from "./control.js";

/** A node, and its cluster or 0. */
export interface Sender {
  readonly id: number;
  readonly cluster: number;
}

/** A note that has arrived. */
export interface Letter {
  readonly to: number;
  readonly from: Sender;
  readonly note: Note;
}

/**
 * The head of a packet is that of `wasm/src/service/packet.rs`, by which relays find the way. It has the cluster in place of
 * the store, and kinds that nodes with `firstNodes` ignore.
 */
const FORMAT = 0x72;
const [TO, FROM, CLUSTER, KIND, HEAD] = [1, 9, 17, 25, 26];
const [FOR_NODE, NOTE] = [16, 18];

/** More notes than these are dropped while a node does not run. */
const MOST_LETTERS = 1_024;

/** The transport of a member. Its node hears nobody but its own cluster; notes also pass between clusters. */
export class Link {
  readonly #name: string;
  readonly #transport: Transport | undefined;
  readonly #wake: () => void;
  readonly #heardMs = new Map<number, number>();
  readonly #waiting = new Map<number, Uint8Array[]>();
  #end = (): void => {};
  #own: Sender = { id: 0, cluster: 0 };
  #receive: ((packet: Uint8Array) => void) | undefined;
  #letters: Letter[] = [];
  /** Whether a note or a report has come since {@link takeLetters}. */
  hasNews = false;
  /** Why the transport reaches nobody, if it knows. */
  offline: Offline | undefined;
  /** The members to which the node sends nothing, since a relay would pass it on to everybody. They say when they are back. */
  away: ReadonlySet<number> = new Set();

  /** `wake` is called when there is news. */
  constructor(name: string, transport: Transport | undefined, wake: () => void) {
    this.#name = name;
    this.#transport = transport;
    this.#wake = () => {
      this.hasNews = true;
      wake();
    };
  }

  get hasTransport(): boolean {
    return this.#transport !== undefined;
  }

  open(): void {
    if (this.#transport === undefined) return;
    this.#end = this.#transport.listen(
      (packet) => this.#take(bytes(packet, "the packet")),
      (offline) => {
        this.offline = offline;
        this.#wake();
      },
    );
  }

  close(): void {
    this.#end();
  }

  /** Returns the transport for a new node. Its packets wait for {@link flush}. */
  forNode(own: Sender): Transport {
    this.#own = own;
    this.#heardMs.clear();
    this.#waiting.clear();
    this.#letters = [];
    this.away = new Set();
    return {
      send: (to, packet) => {
        if (own.cluster === 0 || this.away.has(to)) return;
        if (!this.#waiting.has(to)) this.#waiting.set(to, []);
        this.#waiting.get(to)!.push(packet);
      },
      listen: (receive) => {
        this.#receive = receive;
        return () => {
          this.#receive = undefined;
        };
      },
    };
  }

  /** Sends the packets of the node. They travel together, so commands keep their order on any transport. */
  flush(): void {
    for (const [to, packets] of this.#waiting) {
      this.#waiting.delete(to);
      for (const content of bundle(packets)) this.#send(to, this.#own, FOR_NODE, content);
    }
  }

  tell(to: number, note: Note, from = this.#own): void {
    if (this.hasTransport) this.#send(to, from, NOTE, encodeNote(this.#name, note));
  }

  /** Returns the notes that have arrived since the last call. */
  takeLetters(): Letter[] {
    this.hasNews = false;
    return this.#letters.splice(0);
  }

  /** Returns for how many milliseconds a node of this cluster has sent nothing. */
  silence(id: number): number {
    return id === this.#own.id ? 0 : performance.now() - (this.#heardMs.get(id) ?? -Infinity);
  }

  #send(to: number, from: Sender, kind: number, content: Uint8Array): void {
    const packet = new Uint8Array(HEAD + content.length);
    const head = new DataView(packet.buffer);
    head.setUint8(0, FORMAT);
    head.setBigUint64(TO, BigInt(to), true);
    head.setBigUint64(FROM, BigInt(from.id), true);
    head.setBigUint64(CLUSTER, BigInt(from.cluster), true);
    head.setUint8(KIND, kind);
    packet.set(content, HEAD);
    this.#transport?.send(to, packet);
  }

  #take(packet: Uint8Array): void {
    const kind = packet[KIND];
    if (packet[0] !== FORMAT || (kind !== FOR_NODE && kind !== NOTE)) return;
    const head = new DataView(packet.buffer, packet.byteOffset);
    const number = (at: number): number => Number(head.getBigUint64(at, true));
    const [to, from] = [number(TO), { id: number(FROM), cluster: number(CLUSTER) }];
    if (from.id === EVERYBODY || !Number.isSafeInteger(from.id) || !Number.isSafeInteger(from.cluster)) return;
    const isOwn = from.cluster === this.#own.cluster && from.cluster !== 0;
    // Only what this node could answer counts as a sign of life.
    if (isOwn && (to === this.#own.id || to === EVERYBODY)) this.#heardMs.set(from.id, performance.now());
    if (kind === FOR_NODE) {
      if (!isOwn || to !== this.#own.id) return;
      for (const content of unbundle(packet.subarray(HEAD))) this.#receive?.(content);
      return;
    }
    const note = decodeNote(this.#name, packet.subarray(HEAD));
    if (note === undefined || this.#letters.length >= MOST_LETTERS) return;
    this.#letters.push({ to, from, note });
    this.#wake();
  }
}
