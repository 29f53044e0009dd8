import { measure } from "./limits.js";

/** Frozen states share their unchanged parts, but `apply` may copy all. So their total length is limited too. */
const [MAX_STATES, MAX_LENGTH] = [256, 1 << 23];
/** Measuring a state costs as much as an `apply` that copies it. */
const MEASURE_EVERY = 16;

/** A frozen state, and the fingerprint of the serials that have led to it. */
export interface PastState<State> {
  readonly state: State;
  readonly fingerprint: number;
}

/** Finds the state that a node had at an earlier log index, so that it can repeat a writer's dry run. */
export class PastStates<State> {
  /** The index from which the current state has not changed. After a load, that is unknown until the next applied index. */
  #since: number | undefined = 0;
  /** The states before it, without a gap, the oldest first. */
  readonly #earlier: (PastState<State> & { readonly since: number })[] = [];
  #capacity = 0;
  #untilMeasure = 0;

  onLoad(): void {
    this.#since = undefined;
    this.#earlier.length = this.#untilMeasure = 0;
  }

  onApplied(index: number): void {
    this.#since ??= index;
  }

  /** Called after a command, with the state before it if that is to be kept. */
  onCommand(index: number, before: PastState<State> | undefined): void {
    if (before === undefined) this.#earlier.length = 0;
    else this.#keep(before, this.#since ?? index - 1);
    this.#since = index;
  }

  #keep(past: PastState<State>, since: number): void {
    if (this.#untilMeasure === 0) {
      this.#capacity = Math.min(MAX_STATES, MAX_LENGTH / measure(past.state, true).length);
      this.#untilMeasure = MEASURE_EVERY;
    }
    this.#untilMeasure -= 1;
    this.#earlier.push({ ...past, since });
    while (this.#earlier.length > this.#capacity) this.#earlier.shift();
  }

  /** Returns the state after the entry at this index, if it is known. */
  at(index: number, current: PastState<State>): PastState<State> | undefined {
    return index >= (this.#since ?? Infinity) ? current : this.#earlier.findLast(({ since }) => since <= index);
  }
}
