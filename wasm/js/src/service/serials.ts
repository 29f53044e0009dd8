/** The name of a command in the log, and the serial of the command that must be applied before it, or 0. */
export type Mark = readonly [writer: number, serial: number, after: number];

/** Returns the bytes of a command, which are a list in JSON, with a mark as their last element. */
export function withMark(command: Uint8Array, mark: Mark): Uint8Array {
  const end = new TextEncoder().encode(`,${JSON.stringify(mark)}]`);
  const bytes = new Uint8Array(command.length - 1 + end.length);
  bytes.set(command);
  bytes.set(end, command.length - 1);
  return bytes;
}

/**
 * The serial of the last command of each writer. This is part of the replicated state, and never expires: so a command is
 * applied once, and in its order, however late it is repeated.
 */
export class Serials {
  readonly #last = new Map<number, number>();

  last(writer: number): number {
    return this.#last.get(writer) ?? 0;
  }

  /** Returns whether a command must be applied: not if it is a repetition, or has overtaken an earlier one. */
  isNext([writer, serial, after]: Mark): boolean {
    const last = this.last(writer);
    return after <= last && last < serial;
  }

  note([writer, serial]: Mark): void {
    this.#last.set(writer, serial);
  }

  /** Returns the number of writers, and each with its serial. Without writers, it is empty. */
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
    for (let at = 8; at < end; at += 16) this.#last.set(view.getFloat64(at), view.getFloat64(at + 8));
    return end;
  }
}
