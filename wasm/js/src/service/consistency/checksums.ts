import type { History } from "./history.js";
import type { ChecksumMessage } from "./packet.js";

interface Entry {
  readonly checksum: ChecksumMessage;
  isCompared: boolean;
}

/**
 * The leader's checksums that a follower has received.
 *
 * Under load, the follower's state is always behind the newest checksum. So it keeps an older one until it gets there.
 */
export class Checksums {
  readonly #history: History;
  #target: Entry | undefined;
  #newest: Entry | undefined;
  /** The node that has sent them. */
  sender: number | undefined;

  constructor(history: History) {
    this.#history = history;
  }

  /** Whether the follower has yet to apply the entries that a checksum covers. */
  get isAhead(): boolean {
    return (this.#target?.checksum.index ?? 0) > this.#history.last;
  }

  /** Whether a checksum has yet to be compared. It can arrive after its entries, together with the answer to a read. */
  get isDue(): boolean {
    return this.isAhead || this.#current?.isCompared === false;
  }

  get #current(): Entry | undefined {
    return [this.#newest, this.#target].find((known) => known && this.#history.isCurrent(known.checksum.index));
  }

  add(checksum: ChecksumMessage, from: number): void {
    if (from !== this.sender) this.clear();
    this.sender = from;
    const { index = 0, value } = this.#newest?.checksum ?? {};
    if (checksum.index < index || (checksum.index === index && checksum.value === value)) return;
    this.#newest = { checksum, isCompared: false };
    if (!this.isAhead) this.#target = this.#newest;
  }

  clear(): void {
    this.#target = this.#newest = undefined;
  }

  /** Called before a command is applied. */
  onCommand(index: number): void {
    if ((this.#target?.checksum.index ?? 0) < index) this.#target = this.#newest;
  }

  /** Returns the checksum of the current state, once. */
  takeCurrent(): number | undefined {
    const entry = this.#current;
    if (entry?.isCompared !== false) return undefined;
    entry.isCompared = true;
    return entry.checksum.value;
  }

  /** Called when the current state has changed without a command. */
  compareAgain(): void {
    for (const entry of [this.#newest, this.#target]) if (entry !== undefined) entry.isCompared = false;
  }
}
