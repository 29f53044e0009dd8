import { noNetwork } from "./address.js";
import { TICK_MS } from "./keepalive.js";
import { Routes, readHeader } from "./routes.js";
import { BROADCAST, type Offline, type Transport } from "../base/transport.js";
import { RtcLink } from "./web-rtc-link.js";
import {
  type Description,
  type SignalingMessage,
  randomId,
  decodeSignaling,
  encodeSignaling,
} from "./web-rtc-signaling.js";

/**
 * The time within which a connection must open: with a signaling transport, and when users copy the messages by hand,
 * before and after the answer.
 */
const TIMEOUT_MS = { automatic: 15_000, manual: 900_000, answered: 30_000 };

const BLOCKED: Offline = {
  code: "unreachable",
  message: "other browsers are online, but the network allows no direct connection to them: try another network",
};
const UNINVITED: Offline = {
  code: "unreachable",
  message: "this browser is connected to no other one: exchange an invitation",
};
const LEFT: Offline = {
  code: "lost",
  message: "the connections to the other browsers have ended: exchange a new invitation",
};

/**
 * The connections of one browser to all others.
 *
 * Each browser broadcasts a hello at every tick, through the signaling transport and through its neighbours. Of two
 * browsers that are not connected, the browser with the lower ID makes an offer. So one connection leads to a full
 * mesh.
 */
export class Mesh {
  readonly id = randomId();
  readonly #configuration: RTCConfiguration;
  readonly #signal: Transport | undefined;
  readonly #receive: (packet: Uint8Array) => void;
  readonly #report: (offline: Offline | undefined) => void;
  /** The links, by the `call` ID of their offers. */
  readonly #links = new Map<number, RtcLink>();
  readonly #routes = new Routes();
  readonly #endSignal: (() => void) | undefined;
  readonly #timer: ReturnType<typeof setInterval>;
  #signalOffline: Offline | undefined;
  #reported: Offline | undefined;
  #wasConnected = false;
  /** When the last connection attempt failed, unless a link has opened since. */
  #failedMs = -Infinity;
  #hasEnded = false;

  constructor(
    configuration: RTCConfiguration,
    signal: Transport | undefined,
    receive: (packet: Uint8Array) => void,
    report: (offline: Offline | undefined) => void,
  ) {
    this.#configuration = configuration;
    this.#signal = signal;
    this.#receive = receive;
    this.#report = report;
    this.#endSignal = signal?.listen(
      (packet) => this.#onSignaling(decodeSignaling(packet)),
      (offline) => {
        this.#signalOffline = offline;
        this.#reportStatus();
      },
    );
    this.#timer = setInterval(() => this.#tick(), TICK_MS);
    queueMicrotask(() => this.#tick());
  }

  send(to: number, packet: Uint8Array): void {
    for (const link of this.#routes.choose(to, [...this.#links.values()])) link.send(packet);
  }

  /** Returns an offer for one browser, or for `BROADCAST`: an invitation that the first answer uses up. */
  async offer(to: number): Promise<SignalingMessage> {
    const call = randomId();
    const link = this.#add(call, to === BROADCAST ? undefined : to, to === BROADCAST);
    return { to, from: this.id, type: "offer", call, sdp: await link.describe() };
  }

  /**
   * Whether {@link accept} can use a message: an offer must be new, and an answer must have a link that waits for it.
   */
  expects({ type, call, to }: SignalingMessage & Description): boolean {
    const link = this.#links.get(call);
    return type === "offer" ? link === undefined : to === this.id && link?.hasPendingOffer === true;
  }

  /** Handles an offer or an answer. For an offer, returns the answer. */
  async accept({ type, to, from, call, sdp }: SignalingMessage & Description): Promise<SignalingMessage | undefined> {
    const link = this.#links.get(call) ?? this.#add(call, from, to === BROADCAST);
    link.peer = from;
    try {
      if (type === "offer") return { to: from, from: this.id, type: "answer", call, sdp: await link.describe(sdp) };
      await link.complete(sdp);
      return undefined;
    } catch (error) {
      link.end();
      throw error;
    }
  }

  /** Resolves to whether the link of an accepted answer opens. */
  async opens({ call }: Description): Promise<boolean> {
    return this.#links.get(call)?.opensWithin(TIMEOUT_MS.answered) ?? false;
  }

  end(): void {
    this.#hasEnded = true;
    clearInterval(this.#timer);
    this.#endSignal?.();
    for (const link of this.#links.values()) link.end();
  }

  #add(call: number, peer: number | undefined, isManual: boolean): RtcLink {
    const link: RtcLink = new RtcLink(this.#configuration, peer, TIMEOUT_MS[isManual ? "manual" : "automatic"], {
      open: () => {
        [this.#wasConnected, this.#failedMs] = [true, -Infinity];
        this.#tick();
      },
      receive: (packet) => this.#onPacket(packet, link),
      end: () => {
        this.#links.delete(call);
        this.#routes.forget(link);
        if (!link.wasOpen) this.#failedMs = performance.now();
        this.#reportStatus();
      },
    });
    this.#links.set(call, link);
    return link;
  }

  #onPacket(packet: Uint8Array, link: RtcLink): void {
    const message = decodeSignaling(packet);
    if (message === undefined) {
      const header = readHeader(packet);
      if (header !== undefined) this.#routes.learn(header.from, link, "direct");
      return this.#receive(packet);
    }
    // A signaling message is forwarded for one hop only.
    if (message.from === link.peer && message.to !== this.id) {
      for (const other of this.#links.values()) {
        if (other !== link && (message.to === BROADCAST || message.to === other.peer)) other.send(packet);
      }
    }
    return this.#onSignaling(message);
  }

  #onSignaling(message: SignalingMessage | undefined): void {
    if (
      message === undefined ||
      this.#hasEnded ||
      message.from === this.id ||
      (message.to !== this.id && message.to !== BROADCAST)
    )
      return;
    // After a failure, the next hello begins another attempt.
    this.#respondTo(message).then(
      (response) => response && this.#sendSignaling(response),
      () => {},
    );
  }

  async #respondTo(message: SignalingMessage): Promise<SignalingMessage | undefined> {
    if (message.type !== "hello") return this.expects(message) ? this.accept(message) : undefined;
    if ([...this.#links.values()].some(({ peer }) => peer === message.from)) return undefined;
    return this.id < message.from ? this.offer(message.from) : { to: message.from, from: this.id, type: "hello" };
  }

  #sendSignaling(message: SignalingMessage): void {
    if (this.#hasEnded) return;
    const packet = encodeSignaling(message);
    this.#signal?.send(message.to, packet);
    for (const link of this.#links.values()) link.send(packet);
  }

  #tick(): void {
    this.#sendSignaling({ to: BROADCAST, from: this.id, type: "hello" });
    this.#reportStatus();
  }

  #reportStatus(): void {
    const offline = this.#offline();
    if (this.#hasEnded || offline?.message === this.#reported?.message) return;
    this.#reported = offline;
    this.#report(offline);
  }

  #offline(): Offline | undefined {
    if ([...this.#links.values()].some(({ isOpen }) => isOpen)) return undefined;
    if (this.#signal === undefined) return noNetwork() ?? (this.#wasConnected ? LEFT : UNINVITED);
    // As long as another browser is online, each failed attempt is followed by another.
    const isBlocked = performance.now() - this.#failedMs < 2 * TIMEOUT_MS.automatic;
    return this.#signalOffline ?? (isBlocked ? BLOCKED : undefined);
  }
}
