import type { Link } from "./routes.js";

/** Pings and pongs are messages of one byte, which nodes ignore. */
const PING = 0x70;
const PONG = 0x71;

/** The interval at which a link is checked. */
export const TICK_MS = 2_000;

/**
 * Detects a half-open link, as after a change of network, by pinging it while it is silent.
 *
 * It counts ticks instead of time, so a page that was frozen or throttled does not blame its peer.
 */
export class Keepalive {
  /** Whether the peer has sent a ping or a pong. A relay of your own need not send either. */
  isSupported = false;
  /** The number of ticks since the start. */
  age = 0;
  readonly #link: Link;
  readonly #timer: ReturnType<typeof setInterval>;
  #silence = 0;

  /** Calls `onSilence` at each tick after `maxSilentTicks` ticks without a message. */
  constructor(link: Link, maxSilentTicks: number, onSilence: () => void) {
    this.#link = link;
    this.#timer = setInterval(() => {
      this.age += 1;
      this.#silence += 1;
      if (this.#silence > 1) this.ping();
      if (this.#silence > maxSilentTicks) onSilence();
    }, TICK_MS);
  }

  ping(): void {
    this.#link.send(Uint8Array.of(PING));
  }

  /** Records a sign of life. */
  reset(): void {
    this.#silence = 0;
  }

  /** Records a message, and responds to a ping. Returns whether the message was a ping or a pong. */
  handle(message: Uint8Array): boolean {
    this.reset();
    if (message.length !== 1 || (message[0] !== PING && message[0] !== PONG)) return false;
    this.isSupported = true;
    if (message[0] === PING) this.#link.send(Uint8Array.of(PONG));
    return true;
  }

  end(): void {
    clearInterval(this.#timer);
  }
}
