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

/** Returns whether a command must be applied after this serial, because it is neither a duplicate nor out of order. */
export function follows(last: number, [, serial, after]: CommandTag): boolean {
  return after <= last && last < serial;
}

/**
 * The serial of each writer's last applied command. This table is part of the replicated state and never expires, so a
 * command is applied once and in order, however late it is retried.
 */
export class Serials {
  readonly #last = new Map<number, number>();

  last(writer: number): number {
    return this.#last.get(writer) ?? 0;
  }

  record([writer, serial]: CommandTag): void {
    this.#last.set(writer, serial);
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
    return end;
  }
}
