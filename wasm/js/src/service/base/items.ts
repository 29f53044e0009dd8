// Decodes the results of the WebAssembly module.
import { assertNever } from "../../check.js";
import { ItemKind, OutcomeCode, StopReasonCode } from "../../wasm/codes.js";

/** A committed command. `agreed` is the finalized version, or 0. */
export interface Apply {
  readonly type: "apply";
  readonly index: number;
  readonly timeMs: number;
  readonly agreed: number;
  readonly command: Uint8Array;
}

/** A command that is about to enter the leader's log; see `wasm/src/service/verdicts.rs`. */
export interface Proposal {
  /** Whether `earlier` follows the applied commands, instead of the last proposal. */
  readonly isFirst: boolean;
  readonly earlier: readonly Apply[];
  /** `undefined` for a duplicate. */
  readonly proposed: Apply | undefined;
}

/** A piece of work that the module asks for; see `wasm/src/service/items.rs`. */
export type Item =
  | { readonly type: "send"; readonly to: number; readonly packet: Uint8Array }
  | Apply
  | { readonly type: "load"; readonly state: Uint8Array }
  | { readonly type: "answer"; readonly request: number; readonly outcome: Outcome; readonly index: number }
  | { readonly type: "store"; readonly isBatch: boolean; readonly changes: Changes }
  | { readonly type: "save" }
  | { readonly type: "applied"; readonly index: number }
  | { readonly type: "stop"; readonly reason: StopReason; readonly version: number }
  | { readonly type: "finalized"; readonly version: number }
  | { readonly type: "mayStop" };

/** Rows to store, by key. `undefined` removes a row. */
export type Changes = ReadonlyMap<number, Uint8Array | undefined>;

/** The outcome of a request. */
export type Outcome = "done" | "timed-out" | "too-long" | "busy" | "needs-version" | "outdated" | "unknown-session";

/** Why the module has stopped. */
export type StopReason = "unreadable" | "other-store" | "newer";

/** Decodes the negative number with which the module rejects a request immediately. */
export function outcomeOf(code: number): Outcome {
  return OutcomeCode[-code]!;
}

/** Reads the results of the module. All bytes are copied, since its memory can move with the next call. */
export class ItemReader {
  readonly #buffer: ArrayBuffer;
  readonly #view: DataView;
  #at = 0;

  constructor(buffer: ArrayBuffer, address: number) {
    this.#buffer = buffer;
    this.#view = new DataView(buffer, address);
  }

  number(): number {
    this.#at += 8;
    return this.#view.getFloat64(this.#at - 8, true);
  }

  /** Reads a code, and returns its name in a table of `wasm/codes.js`. */
  word<T>(words: readonly T[]): T {
    return words[this.number()]!;
  }

  #bytes(): Uint8Array {
    const length = this.number();
    const start = this.#view.byteOffset + this.#at;
    this.#at += length;
    return new Uint8Array(this.#buffer.slice(start, start + length));
  }

  #kind(): ItemKind {
    this.#at += 1;
    return ItemKind[this.#view.getUint8(this.#at - 1)]!;
  }

  proposal(): Proposal {
    return { isFirst: this.number() === 1, earlier: this.items() as Apply[], proposed: this.items()[0] as Apply };
  }

  /** Reads all items up to the end marker. */
  items(): Item[] {
    const items: Item[] = [];
    for (let item = this.#item(); item !== undefined; item = this.#item()) items.push(item);
    return items;
  }

  #item(): Item | undefined {
    const type = this.#kind();
    switch (type) {
      case "end":
        return undefined;
      case "send":
        return { type, to: this.number(), packet: this.#bytes() };
      case "apply":
        return {
          type,
          index: this.number(),
          timeMs: this.number(),
          agreed: this.number(),
          command: this.#bytes(),
        };
      case "load":
        return { type, state: this.#bytes() };
      case "answer":
        return { type, request: this.number(), outcome: this.word(OutcomeCode), index: this.number() };
      case "store":
        return { type, isBatch: this.number() === 1, changes: this.#changes() };
      case "save":
        return { type };
      case "stop":
        return { type, reason: this.word(StopReasonCode), version: this.number() };
      case "applied":
        return { type, index: this.number() };
      case "mayStop":
        return { type };
      case "finalized":
        return { type, version: this.number() };
      case "put":
      case "remove":
        throw new Error(`the module has returned a ${type} outside of a store item`);
      default:
        return assertNever(type);
    }
  }

  #changes(): Changes {
    const changes = new Map<number, Uint8Array | undefined>();
    for (let kind = this.#kind(); kind !== "end"; kind = this.#kind()) {
      const key = this.number();
      if (kind === "put") {
        changes.set(key, this.#bytes());
      } else {
        const last = this.number();
        for (let removed = key; removed <= last; removed += 1) changes.set(removed, undefined);
      }
    }
    return changes;
  }
}
