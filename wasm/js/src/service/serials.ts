// Deduplication of the commands of members.

/** Identifies a command in the log. `after` is the serial of the command that must be applied first, or 0. */
export type CommandTag = readonly [writer: number, serial: number, after: number];

/** Appends a tag to an encoded command, which is a JSON array. */
export function withTag(command: Uint8Array, tag: CommandTag): Uint8Array {
  const end = new TextEncoder().encode(`,${JSON.stringify(tag)}]`);
  const bytes = new Uint8Array(command.length - 1 + end.length);
  bytes.set(command);
  bytes.set(end, command.length - 1);
  return bytes;
}

/** The largest prime of 16 bits. Commands store fingerprints, so their formula must not change. */
const MODULUS = 65_521;
/** The upper part of a fingerprint describes the last command. Snapshots do not have it, so it is unknown after a load. */
const UPPER = 1 << 16;
const [UNKNOWN, TAGGED, FIRST_UNTAGGED] = [0, 1, 2];

/** Returns whether two fingerprints can belong to the same log. */
export function isSameLog(a: number, b: number): boolean {
  return a === b || (a % UPPER === b % UPPER && Math.min(a, b) < UPPER);
}

/**
 * The serial of each writer's last applied command. This table is part of the replicated state and never expires, so a
 * command is applied once and in order, however late it is retried.
 */
export class Serials {
  readonly #last = new Map<number, number>();
  /** A weighted sum of the serials. */
  #sum = 0;
  #lastCommand = UNKNOWN;

  /** Tells two logs apart that have the same length, as after a restored backup. */
  get fingerprint(): number {
    return this.#sum + UPPER * this.#lastCommand;
  }

  last(writer: number): number {
    return this.#last.get(writer) ?? 0;
  }

  /** Returns whether a command must be applied, because it is neither a duplicate nor out of order. */
  isNext([writer, serial, after]: CommandTag): boolean {
    const last = this.last(writer);
    return after <= last && last < serial;
  }

  record([writer, serial]: CommandTag): void {
    const weight = (writer % (MODULUS - 1)) + 1;
    this.#sum = (this.#sum + weight * ((serial - this.last(writer)) % MODULUS)) % MODULUS;
    this.#lastCommand = TAGGED;
    this.#last.set(writer, serial);
  }

  /** Called for a command that the engine deduplicates, such as that of a client. */
  recordUntagged(index: number, timeMs: number): void {
    this.#lastCommand = FIRST_UNTAGGED + ((257 * index + timeMs) % MODULUS);
  }

  /** Encodes the number of writers, and each writer with its serial. Without writers, the result is empty. */
  save(): Uint8Array {
    if (this.#last.size === 0) return new Uint8Array();
    const numbers = [this.#last.size, ...[...this.#last].flat()];
    const view = new DataView(new ArrayBuffer(8 * numbers.length));
    numbers.forEach((number, at) => view.setFloat64(8 * at, number));
    return new Uint8Array(view.buffer);
  }

  /** Reads what {@link save} has written from the beginning of these bytes. Returns its length. */
  load(bytes: Uint8Array): number {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    const end = 8 + 16 * view.getFloat64(0);
    for (let at = 8; at < end; at += 16) this.record([view.getFloat64(at), view.getFloat64(at + 8), 0]);
    this.#lastCommand = UNKNOWN;
    return end;
  }
}
