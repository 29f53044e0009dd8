import type { Link } from "./routes.js";
import { type Socket, SocketLink } from "./socket.js";

export type SocketClass = new (url: string) => Socket;

/** The delay before reconnecting. */
const BACKOFF_MS = { initial: 250, max: 4_000 };
/** For how many keepalive ticks a relay may be silent. The limit grows on a slow link. */
const MAX_SILENT_TICKS = { initial: 4, max: 64 };

/** Returns the `WebSocket` class from the options, or else the global class. */
export function socketClass(options: Record<string, unknown>, example: string): SocketClass {
  const Class = options.WebSocket ?? globalThis.WebSocket;
  if (typeof Class !== "function")
    throw new Error(`there is no WebSocket here: pass that of the package ws as ${example}`);
  return Class as SocketClass;
}

/** Maintains a connection to a relay, and reconnects with exponential backoff. */
export class Dialer implements Link {
  state: "new" | "open" | "failed" = "new";
  readonly #open: () => Socket;
  readonly #receive: (packet: Uint8Array) => void;
  readonly #onChange: () => void;
  #link: SocketLink | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #backoffMs = BACKOFF_MS.initial;
  #maxSilentTicks = MAX_SILENT_TICKS.initial;

  /** Calls `onChange` after each connection that opens or ends. */
  constructor(open: () => Socket, receive: (packet: Uint8Array) => void, onChange: () => void) {
    this.#open = open;
    this.#receive = receive;
    this.#onChange = onChange;
  }

  connect(): void {
    const link: SocketLink = new SocketLink(this.#open(), this.#maxSilentTicks, {
      open: () => {
        this.#backoffMs = BACKOFF_MS.initial;
        this.state = "open";
        this.#onChange();
      },
      receive: this.#receive,
      end: (wasSilent) => {
        // A long packet on a slow link looks like silence. If that happens again and again, wait longer for it.
        if (link.keepalive.age > MAX_SILENT_TICKS.max * 2) this.#maxSilentTicks = MAX_SILENT_TICKS.initial;
        else if (wasSilent) this.#maxSilentTicks = Math.min(2 * this.#maxSilentTicks, MAX_SILENT_TICKS.max);
        this.#timer = setTimeout(() => this.connect(), this.#backoffMs);
        this.#backoffMs = Math.min(2 * this.#backoffMs, BACKOFF_MS.max);
        this.state = "failed";
        this.#onChange();
      },
    });
    this.#link = link;
  }

  send(packet: Uint8Array): void {
    this.#link?.send(packet);
  }

  close(): void {
    clearTimeout(this.#timer);
    this.#link?.close();
  }
}
