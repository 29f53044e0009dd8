import { noNetwork } from "./address.js";
import { BEAT_MS } from "./keepalive.js";
import { Routes, headOf } from "./routes.js";
import { EVERYBODY, type Offline, type Transport } from "../transport.js";
import { RtcLink } from "./web-rtc-link.js";
import { type Description, type Note, draw, noteIn, packetOf } from "./web-rtc-signaling.js";

/** The time in which a connection must open: if programs carry its notes, and if people do. */
const TIMEOUT_MS = { program: 15_000, people: 900_000 };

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
 * Each browser says hello at every beat, through the signalling transport and through its neighbours. Of two browsers that
 * are not connected, that with the lower number makes an offer. So one connection leads to all others.
 */
export class Mesh {
  readonly id = draw();
  readonly #configuration: RTCConfiguration;
  readonly #signal: Transport | undefined;
  readonly #receive: (packet: Uint8Array) => void;
  readonly #report: (offline: Offline | undefined) => void;
  /** The links, by the numbers of their calls. */
  readonly #links = new Map<number, RtcLink>();
  readonly #routes = new Routes();
  readonly #endSignal: (() => void) | undefined;
  readonly #timer: ReturnType<typeof setInterval>;
  #signalOffline: Offline | undefined;
  #reported: Offline | undefined;
  #wasConnected = false;
  /** The time at which the last attempt has failed, unless a link has opened since. */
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
      (packet) => this.#hear(noteIn(packet)),
      (offline) => {
        this.#signalOffline = offline;
        this.#update();
      },
    );
    this.#timer = setInterval(() => this.#beat(), BEAT_MS);
    queueMicrotask(() => this.#beat());
  }

  send(to: number, packet: Uint8Array): void {
    for (const link of this.#routes.choose(to, [...this.#links.values()])) link.send(packet);
  }

  /** Returns an offer for one browser, or for `EVERYBODY`: an invitation that the first answer uses up. */
  async offer(to: number): Promise<Note> {
    const call = draw();
    const link = this.#add(call, to === EVERYBODY ? undefined : to, to === EVERYBODY);
    return { to, from: this.id, type: "offer", call, sdp: await link.describe() };
  }

  /** Whether {@link take} can use an offer or an answer: the first is new, or a link waits for the second. */
  expects({ type, call, to }: Note & Description): boolean {
    const link = this.#links.get(call);
    return type === "offer" ? link === undefined : to === this.id && link?.isCalling === true;
  }

  /** Takes an answer, or an offer. Returns the answer to the offer. */
  async take({ type, to, from, call, sdp }: Note & Description): Promise<Note | undefined> {
    const link = this.#links.get(call) ?? this.#add(call, from, to === EVERYBODY);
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

  end(): void {
    this.#hasEnded = true;
    clearInterval(this.#timer);
    this.#endSignal?.();
    for (const link of this.#links.values()) link.end();
  }

  #add(call: number, peer: number | undefined, isByPeople: boolean): RtcLink {
    const link: RtcLink = new RtcLink(this.#configuration, peer, TIMEOUT_MS[isByPeople ? "people" : "program"], {
      open: () => {
        [this.#wasConnected, this.#failedMs] = [true, -Infinity];
        this.#beat();
      },
      receive: (packet) => this.#arrive(packet, link),
      end: () => {
        this.#links.delete(call);
        this.#routes.forget(link);
        if (!link.wasOpen) this.#failedMs = performance.now();
        this.#update();
      },
    });
    this.#links.set(call, link);
    return link;
  }

  #arrive(packet: Uint8Array, link: RtcLink): void {
    const note = noteIn(packet);
    if (note === undefined) {
      const head = headOf(packet);
      if (head !== undefined) this.#routes.learn(head.from, link, "direct");
      return this.#receive(packet);
    }
    // Only the first browser on the way passes a note on.
    if (note.from === link.peer && note.to !== this.id) {
      for (const other of this.#links.values()) {
        if (other !== link && (note.to === EVERYBODY || note.to === other.peer)) other.send(packet);
      }
    }
    return this.#hear(note);
  }

  #hear(note: Note | undefined): void {
    if (note === undefined || this.#hasEnded || note.from === this.id || (note.to !== this.id && note.to !== EVERYBODY))
      return;
    // After a failure, the next hello begins another attempt.
    this.#reply(note).then(
      (reply) => reply && this.#tell(reply),
      () => {},
    );
  }

  async #reply(note: Note): Promise<Note | undefined> {
    if (note.type !== "hello") return this.expects(note) ? this.take(note) : undefined;
    if ([...this.#links.values()].some(({ peer }) => peer === note.from)) return undefined;
    return this.id < note.from ? this.offer(note.from) : { to: note.from, from: this.id, type: "hello" };
  }

  #tell(note: Note): void {
    if (this.#hasEnded) return;
    const packet = packetOf(note);
    this.#signal?.send(note.to, packet);
    for (const link of this.#links.values()) link.send(packet);
  }

  #beat(): void {
    this.#tell({ to: EVERYBODY, from: this.id, type: "hello" });
    this.#update();
  }

  #update(): void {
    const offline = this.#offline();
    if (this.#hasEnded || offline?.message === this.#reported?.message) return;
    this.#reported = offline;
    this.#report(offline);
  }

  #offline(): Offline | undefined {
    if ([...this.#links.values()].some(({ isOpen }) => isOpen)) return undefined;
    if (this.#signal === undefined) return noNetwork() ?? (this.#wasConnected ? LEFT : UNINVITED);
    // While another browser is there, attempts follow each other.
    const isBlocked = performance.now() - this.#failedMs < 2 * TIMEOUT_MS.program;
    return this.#signalOffline ?? (isBlocked ? BLOCKED : undefined);
  }
}
