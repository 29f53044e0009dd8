import { describe } from "../../check.js";
import { reason } from "../base/error.js";
import { addresses } from "./address.js";
import type { Link } from "./routes.js";
import { type Socket, SocketLink } from "./socket.js";

export type SocketClass = new (url: string) => Socket;

/** The address of a relay, or a function that returns it for each attempt. */
export type Address = string | (() => string | Promise<string>);

/** How long an address function may take. */
const ADDRESS_TIMEOUT_MS = 30_000;
/** The delay before reconnecting. */
const BACKOFF_MS = { initial: 250, max: 4_000 };
/** For how many keepalive ticks a relay may be silent. The limit grows on a slow link. */
const MAX_SILENT_TICKS = { initial: 4, max: 64 };

/** Returns the `WebSocket` class from the options, or else the global class. */
export function socketClass(options: Record<string, unknown>): SocketClass {
  const Class = options.WebSocket ?? WebSocket;
  if (typeof Class !== "function") throw new TypeError(`WebSocket must be a class, got ${describe(Class)}`);
  return Class as SocketClass;
}

/** Maintains a connection to a relay, and reconnects with exponential backoff. */
export class Dialer implements Link {
  state: "new" | "open" | "failed" = "new";
  /** The address of the last attempt. */
  url = "";
  /** Why the last attempt has failed, if more is known than that it has. */
  problem: string | undefined;
  readonly #address: Address;
  readonly #Socket: SocketClass;
  readonly #receive: (packet: Uint8Array) => void;
  readonly #onChange: () => void;
  #link: SocketLink | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #backoffMs = BACKOFF_MS.initial;
  #maxSilentTicks = MAX_SILENT_TICKS.initial;

  /** Calls `onChange` after each connection that opens or ends. */
  constructor(address: Address, Class: SocketClass, receive: (packet: Uint8Array) => void, onChange: () => void) {
    this.#address = address;
    this.#Socket = Class;
    this.#receive = receive;
    this.#onChange = onChange;
  }

  connect(): void {
    const address = this.#address;
    if (typeof address === "string") return this.#dial(address);
    const fail = (error: unknown): void => this.#retry(`the address of the server is not available: ${reason(error)}`);
    const timer = setTimeout(() => fail("its function does not return"), ADDRESS_TIMEOUT_MS);
    this.#timer = timer;
    // A timeout and `close` replace the timer, which ends this attempt.
    Promise.resolve()
      .then(() => address())
      .then((url) => this.#timer === timer && this.#dial(addresses([url], "its function's result")[0]!))
      .catch((error: unknown) => this.#timer === timer && fail(error));
  }

  #dial(url: string): void {
    clearTimeout(this.#timer);
    this.url = url;
    const link: SocketLink = new SocketLink(new this.#Socket(url), this.#maxSilentTicks, {
      // A server refuses a connection after it has opened. So after a refusal, only a message shows success.
      open: () => this.problem === undefined && this.#onOpen(),
      alive: () => this.state !== "open" && this.#onOpen(),
      receive: this.#receive,
      end: (wasSilent, complaint) => {
        // A long packet on a slow link looks like silence. If that happens again and again, wait longer for it.
        if (link.keepalive.age > MAX_SILENT_TICKS.max * 2) this.#maxSilentTicks = MAX_SILENT_TICKS.initial;
        else if (wasSilent) this.#maxSilentTicks = Math.min(2 * this.#maxSilentTicks, MAX_SILENT_TICKS.max);
        this.#retry(complaint && `${new URL(url).host} ${complaint}`);
      },
    });
    this.#link = link;
  }

  #onOpen(): void {
    this.#backoffMs = BACKOFF_MS.initial;
    this.state = "open";
    this.problem = undefined;
    this.#onChange();
  }

  #retry(problem: string | undefined): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.connect(), this.#backoffMs);
    this.#backoffMs = Math.min(2 * this.#backoffMs, BACKOFF_MS.max);
    this.state = "failed";
    this.problem = problem;
    this.#onChange();
  }

  send(packet: Uint8Array): void {
    this.#link?.send(packet);
  }

  close(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#link?.close();
  }
}
