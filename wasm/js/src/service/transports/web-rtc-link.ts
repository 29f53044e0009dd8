import { TICK_MS, Keepalive } from "./keepalive.js";
import type { Link } from "./routes.js";

/** The events of an {@link RtcLink}. No event follows `end`. */
export interface RtcEvents {
  open(): void;
  receive(packet: Uint8Array): void;
  end(): void;
}

/** All browsers accept messages of this size. A packet is split into parts, whose first byte is 1 in the last part. */
const PART_BYTES = 16_000;
/** Packets are dropped while this number of bytes waits for the network. Chromium closes a channel at 16 MiB. */
const MAX_BUFFERED = 1 << 23;
/** A longer packet is not from a node. */
const MAX_BYTES = 1 << 22;
/** For how many keepalive ticks the other browser may be silent. */
const MAX_SILENT_TICKS = 4;
/** The longest wait for ICE gathering. With a STUN server that is down, gathering takes much longer. */
const GATHERING_MS = 2 * TICK_MS;

/** A connection to another browser. */
export class RtcLink implements Link {
  /** The mesh ID of the other browser. For an invitation, it is unknown until the answer arrives. */
  peer: number | undefined;
  wasOpen = false;
  readonly #connection: RTCPeerConnection;
  readonly #channel: RTCDataChannel;
  #timeout: ReturnType<typeof setTimeout>;
  #events: RtcEvents | undefined;
  #keepalive: Keepalive | undefined;
  #parts: Uint8Array[] = [];
  #onSettled: ((isOpen: boolean) => void) | undefined;

  /** The link ends if it has not opened after `timeoutMs`. */
  constructor(configuration: RTCConfiguration, peer: number | undefined, timeoutMs: number, events: RtcEvents) {
    this.peer = peer;
    this.#events = events;
    this.#connection = new RTCPeerConnection(configuration);
    this.#timeout = setTimeout(() => this.end(), timeoutMs);
    this.#channel = this.#connection.createDataChannel("raftbare", { negotiated: true, id: 0 });
    this.#channel.binaryType = "arraybuffer";
    this.#channel.onopen = () => this.#open();
    this.#channel.onmessage = ({ data }) => this.#onMessage(new Uint8Array(data as ArrayBuffer));
    this.#channel.onclose = () => this.end();
  }

  get isOpen(): boolean {
    return this.#channel.readyState === "open";
  }

  /** Whether this link has made an offer that is not answered yet. */
  get hasPendingOffer(): boolean {
    return this.#connection.signalingState === "have-local-offer";
  }

  /** Returns the SDP answer to `offer` or, without `offer`, an SDP offer. Both contain all ICE candidates. */
  async describe(offer?: string): Promise<string> {
    const connection = this.#connection;
    if (offer !== undefined) await connection.setRemoteDescription({ type: "offer", sdp: offer });
    const gathered = new Promise<void>((resolve) => {
      connection.onicecandidate = ({ candidate }) => candidate === null && resolve();
      setTimeout(resolve, GATHERING_MS);
    });
    await connection.setLocalDescription();
    await gathered;
    return connection.localDescription!.sdp;
  }

  /** Applies the answer to this link's offer. */
  complete(answer: string): Promise<void> {
    return this.#connection.setRemoteDescription({ type: "answer", sdp: answer });
  }

  /** Resolves to whether the link opens within this time. Otherwise, the link ends. */
  async opensWithin(timeoutMs: number): Promise<boolean> {
    if (this.wasOpen || this.#events === undefined) return this.wasOpen;
    clearTimeout(this.#timeout);
    this.#timeout = setTimeout(() => this.end(), timeoutMs);
    return new Promise((resolve) => {
      this.#onSettled = resolve;
    });
  }

  send(packet: Uint8Array): void {
    if (!this.isOpen || this.#channel.bufferedAmount > MAX_BUFFERED) return;
    try {
      for (let at = 0; at < packet.length; at += PART_BYTES) {
        const isLast = at + PART_BYTES >= packet.length;
        this.#channel.send(concat([Uint8Array.of(Number(isLast)), packet.subarray(at, at + PART_BYTES)]));
      }
    } catch {
      this.end(); // The other browser must not join the parts that were sent with those of the next packet.
    }
  }

  end(): void {
    const events = this.#events;
    this.#events = undefined;
    clearTimeout(this.#timeout);
    this.#keepalive?.end();
    this.#connection.close();
    this.#onSettled?.(false);
    events?.end();
  }

  #open(): void {
    if (this.wasOpen || this.#events === undefined) return;
    this.wasOpen = true;
    clearTimeout(this.#timeout);
    this.#keepalive = new Keepalive(this, MAX_SILENT_TICKS, () => this.end());
    this.#onSettled?.(true);
    this.#events.open();
  }

  #onMessage(message: Uint8Array): void {
    this.#keepalive?.reset();
    if (this.#parts.push(message.subarray(1)) * PART_BYTES > MAX_BYTES) return this.end();
    if (message[0] !== 1) return;
    const packet = concat(this.#parts.splice(0));
    if (this.#keepalive?.handle(packet) !== true) this.#events?.receive(packet);
  }
}

function concat(parts: readonly Uint8Array[]): Uint8Array<ArrayBuffer> {
  const whole = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const part of parts) {
    whole.set(part, at);
    at += part.length;
  }
  return whole;
}
