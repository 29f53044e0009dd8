import type { Link } from "./routes.js";
import { type Socket, SocketLink } from "./socket.js";

export type SocketClass = new (url: string) => Socket;

/** The first and the longest pause before the next attempt. */
const PAUSE_MS = { first: 250, most: 4_000 };
/** The number of beats that a relay can be silent: at first, and at most on a slow link. */
const PATIENCE = { first: 4, most: 64 };

/** Returns the class for connections: that of the options, or the global one. */
export function socketClass(options: Record<string, unknown>, example: string): SocketClass {
  const Class = options.WebSocket ?? globalThis.WebSocket;
  if (typeof Class !== "function")
    throw new Error(`there is no WebSocket here: pass that of the package ws as ${example}`);
  return Class as SocketClass;
}

/** Keeps a connection to a relay: if it ends, a new one begins. */
export class Dialer implements Link {
  state: "new" | "open" | "failed" = "new";
  readonly #open: () => Socket;
  readonly #receive: (packet: Uint8Array) => void;
  readonly #onChange: () => void;
  #link: SocketLink | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #pauseMs = PAUSE_MS.first;
  #patience = PATIENCE.first;

  /** Calls `onChange` after each connection that opens or ends. */
  constructor(open: () => Socket, receive: (packet: Uint8Array) => void, onChange: () => void) {
    this.#open = open;
    this.#receive = receive;
    this.#onChange = onChange;
  }

  connect(): void {
    const link: SocketLink = new SocketLink(this.#open(), this.#patience, {
      open: () => {
        this.#pauseMs = PAUSE_MS.first;
        this.state = "open";
        this.#onChange();
      },
      receive: this.#receive,
      end: (wasSilent) => {
        // A long packet on a slow link looks like silence. If that happens again and again, wait longer for it.
        if (link.pulse.age > PATIENCE.most * 2) this.#patience = PATIENCE.first;
        else if (wasSilent) this.#patience = Math.min(2 * this.#patience, PATIENCE.most);
        this.#timer = setTimeout(() => this.connect(), this.#pauseMs);
        this.#pauseMs = Math.min(2 * this.#pauseMs, PAUSE_MS.most);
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
