type Column = Float64Array | Uint32Array | Int32Array | Uint16Array | Uint8Array;

/** A growable typed array. It lives outside the object heap, so that a long run is cheap. */
export class GrowableColumn<C extends Column> {
  #values: C;
  #length = 0;

  constructor(values: C) {
    this.#values = values;
  }

  get length(): number {
    return this.#length;
  }

  push(value: number): void {
    if (this.#length === this.#values.length) this.#grow(2 * this.#length);
    this.#values[this.#length] = value;
    this.#length += 1;
  }

  get(index: number): number {
    return this.#values[index]!;
  }

  set(index: number, value: number): void {
    this.#values[index] = value;
  }

  /** Returns a copy of the first `length` values. */
  fork(length: number): GrowableColumn<C> {
    const fork = new GrowableColumn(this.#values.slice() as C);
    fork.#length = length;
    return fork;
  }

  /** Returns how many values are at most `wanted`. The values must be sorted. */
  countUntil(wanted: number): number {
    let low = 0;
    let high = this.#length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#values[middle]! <= wanted) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #grow(length: number): void {
    const grown = new (this.#values.constructor as new (length: number) => C)(length);
    grown.set(this.#values);
    this.#values = grown;
  }
}

/** How many recent texts are remembered for deduplication. */
const MAX_RECENT = 256;

const ENCODER = new TextEncoder();
const DECODER = new TextDecoder();

/** Texts, stored back to back as bytes. */
export class Texts {
  #bytes = new Uint8Array(1 << 12);
  #length = 0;
  #recent = new Map<string, number>();

  /** Stores a text, and returns its index. A text that recurs soon is stored once. */
  push(text: string): number {
    const known = this.#recent.get(text);
    if (known !== undefined) return known;
    const bytes = ENCODER.encode(text);
    const offset = this.#length;
    while (offset + 4 + bytes.length > this.#bytes.length) {
      const grown = new Uint8Array(2 * this.#bytes.length);
      grown.set(this.#bytes);
      this.#bytes = grown;
    }
    new DataView(this.#bytes.buffer).setUint32(offset, bytes.length);
    this.#bytes.set(bytes, offset + 4);
    this.#length += 4 + bytes.length;
    this.#recent.set(text, offset);
    if (this.#recent.size > MAX_RECENT) this.#recent.delete(this.#recent.keys().next().value!);
    return offset;
  }

  at(offset: number): string {
    const length = new DataView(this.#bytes.buffer).getUint32(offset);
    return DECODER.decode(this.#bytes.subarray(offset + 4, offset + 4 + length));
  }

  fork(): Texts {
    const fork = new Texts();
    fork.#bytes = this.#bytes.slice();
    fork.#length = this.#length;
    return fork;
  }
}
