import { Pulse } from "./keepalive.js";
import type { Link } from "./routes.js";

/** The part of a `WebSocket` that nodes use. */
export interface Socket {
  binaryType: string;
  readonly readyState: number;
  readonly bufferedAmount: number;
  send(packet: Uint8Array): void;
  close(): void;
  /** Ends the connection without waiting for the other side. The package ws has this. */
  terminate?(): void;
  addEventListener(type: "message", listener: (event: { readonly data: unknown }) => void): void;
  addEventListener(type: "open" | "close" | "error", listener: () => void): void;
}

/** The events of a {@link SocketLink}. None follows `end`. */
export interface SocketEvents {
  open?(): void;
  receive(packet: Uint8Array): void;
  /** `wasSilent`: the connection was open, and the other side has not answered its pings. */
  end(wasSilent: boolean): void;
}

/** Packets are dropped while this number of bytes waits for the network. Nodes repeat what they need. */
const MOST_BUFFERED = 1 << 24;
const OPEN = 1;

/** A `WebSocket` that carries packets, and ends when the other side no longer answers. */
export class SocketLink implements Link {
  readonly pulse: Pulse;
  readonly #socket: Socket;
  #events: SocketEvents | undefined;

  /** `patience` is the number of beats that the other side can be silent. */
  constructor(socket: Socket, patience: number, events: SocketEvents) {
    this.#socket = socket;
    this.#events = events;
    this.pulse = new Pulse(this, patience, () => this.#onSilence());
    socket.binaryType = "arraybuffer";
    socket.addEventListener("open", () => {
      this.pulse.reset();
      this.pulse.ping();
      this.#events?.open?.();
    });
    socket.addEventListener("message", ({ data }) => {
      if (!(data instanceof ArrayBuffer)) return;
      const packet = new Uint8Array(data);
      if (!this.pulse.takes(packet)) this.#events?.receive(packet);
    });
    socket.addEventListener("close", () => this.#detach()?.end(false));
    // The end of the connection follows. Without a listener, some sockets throw.
    socket.addEventListener("error", () => {});
  }

  /** Sends a packet if the connection is open. */
  send(packet: Uint8Array): void {
    if (this.#socket.readyState === OPEN && this.#socket.bufferedAmount < MOST_BUFFERED) this.#socket.send(packet);
  }

  /** Ends the connection, without an event. */
  close(): void {
    this.#detach();
    this.#socket.close();
  }

  #onSilence(): void {
    const isOpen = this.#socket.readyState === OPEN;
    if (isOpen && !this.pulse.isAnswered) return;
    // The event `close` would wait for the other side.
    const events = this.#detach();
    if (this.#socket.terminate === undefined) this.#socket.close();
    else this.#socket.terminate();
    events?.end(isOpen);
  }

  #detach(): SocketEvents | undefined {
    const events = this.#events;
    this.#events = undefined;
    this.pulse.end();
    return events;
  }
}
