/** Frozen states share their unchanged parts, but `apply` may copy all. So their total length is limited too. */
const [MAX_STATES, MAX_LENGTH] = [256, 1 << 23];

/** Finds the state that a node had at an earlier log index, so that it can repeat a writer's dry run. */
export class PastStates<State> {
  /** The index from which the current state has not changed. After a load, that is unknown until the next applied index. */
  #since: number | undefined = 0;
  /** The states before it, without a gap, the oldest first. */
  #earlier: { readonly since: number; readonly state: State }[] = [];

  onLoad(): void {
    this.#since = undefined;
    this.#earlier = [];
  }

  onApplied(index: number): void {
    this.#since ??= index;
  }

  /** Called after a command, with the state before it if that is to be kept, and with about that state's length. */
  onCommand(index: number, before: State | undefined, length: number): void {
    if (before === undefined) this.#earlier.length = 0;
    else this.#earlier.push({ since: this.#since ?? index - 1, state: before });
    while (this.#earlier.length > Math.min(MAX_STATES, MAX_LENGTH / length)) this.#earlier.shift();
    this.#since = index;
  }

  /** Returns the state after the entry at this index, if it is known. */
  at(index: number, current: State): State | undefined {
    if (index >= (this.#since ?? Infinity)) return current;
    return this.#earlier.findLast(({ since }) => since <= index)?.state;
  }
}
