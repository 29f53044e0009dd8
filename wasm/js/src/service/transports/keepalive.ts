import type { Link } from "./routes.js";

/** Messages of one byte. Nodes and older relays ignore them. */
const PING = 0x70;
const PONG = 0x71;

/** The time between two looks at a link. */
export const BEAT_MS = 2_000;

/**
 * Notices a link that has broken without an end, as after a change of network: pings it while it is silent.
 *
 * It counts beats, not time. So a page that was frozen, or whose timers are slow, does not blame the other side.
 */
export class Pulse {
  /** Whether the other side knows pings. Older versions of this package do not. */
  isAnswered = false;
  /** The number of beats since the start. */
  age = 0;
  readonly #link: Link;
  readonly #timer: ReturnType<typeof setInterval>;
  #silence = 0;

  /** Calls `onSilence` at each beat after `patience` beats without a message. */
  constructor(link: Link, patience: number, onSilence: () => void) {
    this.#link = link;
    this.#timer = setInterval(() => {
      this.age += 1;
      this.#silence += 1;
      if (this.#silence > 1) this.ping();
      if (this.#silence > patience) onSilence();
    }, BEAT_MS);
  }

  ping(): void {
    this.#link.send(Uint8Array.of(PING));
  }

  /** Notes a sign of life. */
  reset(): void {
    this.#silence = 0;
  }

  /** Notes a message, and answers a ping. Returns whether the message was a ping or its answer. */
  takes(message: Uint8Array): boolean {
    this.reset();
    if (message.length !== 1 || (message[0] !== PING && message[0] !== PONG)) return false;
    this.isAnswered = true;
    if (message[0] === PING) this.#link.send(Uint8Array.of(PONG));
    return true;
  }

  end(): void {
    clearInterval(this.#timer);
  }
}
