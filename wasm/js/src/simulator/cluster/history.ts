/** The lines of a run and their times. The same few lines recur, so their texts are interned. */
export class History {
  #texts: string[] = [];
  #textIndexes = new Map<string, number>();
  #lines = new Uint32Array(1 << 10);
  #times = new Float64Array(1 << 10);
  #length = 0;

  get length(): number {
    return this.#length;
  }

  push(line: string, at: number): void {
    if (this.#length === this.#lines.length) this.#grow();
    this.#lines[this.#length] = this.#intern(line);
    this.#times[this.#length] = at;
    this.#length += 1;
  }

  line(index: number): string {
    return this.#texts[this.#lines[index]!]!;
  }

  at(index: number): number {
    return this.#times[index]!;
  }

  /** When the last line was played. */
  get end(): number {
    return this.#length === 0 ? 0 : this.at(this.#length - 1);
  }

  /** How many lines were played up to a time. */
  countUntil(time: number): number {
    let [low, high] = [0, this.#length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.at(middle) <= time) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Forgets all but the first lines. */
  truncate(length: number): void {
    this.#length = Math.min(this.#length, length);
  }

  /** Returns a copy of the first `length` lines, which can continue differently. */
  fork(length: number): History {
    const fork = new History();
    fork.#texts = [...this.#texts];
    fork.#textIndexes = new Map(this.#textIndexes);
    fork.#lines = this.#lines.slice();
    fork.#times = this.#times.slice();
    fork.#length = length;
    return fork;
  }

  #intern(line: string): number {
    const known = this.#textIndexes.get(line);
    if (known !== undefined) return known;
    this.#textIndexes.set(line, this.#texts.length);
    return this.#texts.push(line) - 1;
  }

  #grow(): void {
    const [lines, times] = [this.#lines, this.#times];
    this.#lines = new Uint32Array(2 * lines.length);
    this.#times = new Float64Array(2 * times.length);
    this.#lines.set(lines);
    this.#times.set(times);
  }
}
