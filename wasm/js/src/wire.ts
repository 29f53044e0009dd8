import type { Action } from "./action.js";
import type { Binding } from "./binding.js";
import { assertNever } from "./check.js";
import { NO_LIMITS, Reader } from "./codec/reader.js";
import { LogPosition } from "./position.js";
import { Log } from "./log.js";
import { ActionKind } from "./wasm/codes.js";

/**
 * Reads a result of the module: values in the codec's format, with fixed-width integers between them. See
 * `wasm/src/results.rs`.
 */
export class Wire extends Reader {
  constructor(binding: Binding, address: number) {
    super(new Uint8Array(binding.memory.buffer, address), NO_LIMITS);
  }

  /** Reads a little-endian integer of 64 bits. */
  integer(): bigint {
    const low = this.#half();
    const high = this.#half();
    return high === 0 ? BigInt(low) : (BigInt(high) << 32n) | BigInt(low);
  }

  /** Reads a little-endian integer of 32 bits. */
  #half(): number {
    return (this.byte() | (this.byte() << 8) | (this.byte() << 16) | (this.byte() << 24)) >>> 0;
  }

  /** Reads a one-byte code, and returns its name in a table of `wasm/codes.js`. */
  word<T>(words: readonly T[]): T {
    return words[this.byte()]!;
  }

  boolean(): boolean {
    return this.byte() === 1;
  }

  optional(): bigint | undefined {
    return this.boolean() ? this.integer() : undefined;
  }

  /** The invalid position is always the same object, so that `=== LogPosition.INVALID` works. */
  position(): LogPosition {
    const position = { term: this.integer(), index: this.integer() };
    return LogPosition.isInvalid(position) ? LogPosition.INVALID : position;
  }

  log(): Log {
    return new Log(this.config(), this.entries());
  }

  text(): string {
    return new TextDecoder().decode(this.bytes(this.integer()));
  }

  /** Reads a count, and then that many values. */
  list<T>(one: () => T): T[] {
    const values: T[] = [];
    for (let left = Number(this.integer()); left > 0; left -= 1) values.push(one());
    return values;
  }

  actions(): Action[] {
    const actions: Action[] = [];
    for (;;) {
      const action = this.action();
      if (action === undefined) return actions;
      actions.push(action);
    }
  }

  /** One action; `undefined` at the end of a list. */
  action(): Action | undefined {
    const type = this.word(ActionKind);
    switch (type) {
      case "setElectionTimeout":
      case "saveCurrentTerm":
      case "saveVotedFor":
        return { type };
      case "broadcastMessage":
        return { type, message: this.message() };
      case "appendLogEntries":
        return { type, entries: this.entries() };
      case "sendMessage":
        return { type, to: this.integer(), message: this.message() };
      case "installSnapshot":
        return { type, to: this.integer() };
      case "end":
        return undefined;
      default:
        return assertNever(type);
    }
  }
}
