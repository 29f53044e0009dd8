// Decodes the results of the WebAssembly module.

/** A piece of work that the module asks for; see `wasm/src/service/items.rs`. */
export type Item =
  | { readonly type: "send"; readonly to: number; readonly packet: Uint8Array<ArrayBuffer> }
  | {
      readonly type: "apply";
      readonly index: number;
      readonly timeMs: number;
      readonly agreed: number;
      readonly command: Uint8Array;
    }
  | { readonly type: "load"; readonly state: Uint8Array }
  | { readonly type: "answer"; readonly request: number; readonly outcome: Outcome; readonly index: number }
  | { readonly type: "store"; readonly isBatch: boolean; readonly changes: Changes }
  | { readonly type: "save" }
  | { readonly type: "applied"; readonly index: number }
  | { readonly type: "stop"; readonly reason: StopReason; readonly version: number }
  | { readonly type: "agreed"; readonly version: number }
  | { readonly type: "free" };

/** Rows to store, by key. `undefined` removes a row. */
export type Changes = ReadonlyMap<number, Uint8Array | undefined>;

/** The outcome of a request. */
export type Outcome = (typeof OUTCOMES)[number];
const OUTCOMES = ["done", "timed-out", "too-long", "busy", "needs-version", "outdated", "unknown-session"] as const;

/** Why the module has stopped. */
export type StopReason = "unreadable" | "other-store" | "newer";
const STOP_REASONS: readonly StopReason[] = ["unreadable", "other-store", "newer"];

/** Decodes the negative number with which the module rejects a request immediately. */
export function outcomeOf(code: number): Outcome {
  return OUTCOMES[-code] ?? "timed-out";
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

  #bytes(): Uint8Array<ArrayBuffer> {
    const length = this.number();
    const start = this.#view.byteOffset + this.#at;
    this.#at += length;
    return new Uint8Array(this.#buffer.slice(start, start + length));
  }

  #kind(): number {
    this.#at += 1;
    return this.#view.getUint8(this.#at - 1);
  }

  /** Reads all items up to the end marker. */
  items(): Item[] {
    const items: Item[] = [];
    for (let item = this.#item(); item !== undefined; item = this.#item()) items.push(item);
    return items;
  }

  #item(): Item | undefined {
    const kind = this.#kind();
    switch (kind) {
      case 0:
        return undefined;
      case 1:
        return { type: "send", to: this.number(), packet: this.#bytes() };
      case 2:
        return {
          type: "apply",
          index: this.number(),
          timeMs: this.number(),
          agreed: this.number(),
          command: this.#bytes(),
        };
      case 3:
        return { type: "load", state: this.#bytes() };
      case 4:
        return { type: "answer", request: this.number(), outcome: OUTCOMES[this.number()]!, index: this.number() };
      case 5:
        return { type: "store", isBatch: this.number() === 1, changes: this.#changes() };
      case 8:
        return { type: "save" };
      case 9:
        return { type: "stop", reason: STOP_REASONS[this.number()]!, version: this.number() };
      case 10:
        return { type: "applied", index: this.number() };
      case 11:
        return { type: "free" };
      case 12:
        return { type: "agreed", version: this.number() };
      default:
        throw new Error(`the module has returned an unknown item: ${kind}`);
    }
  }

  #changes(): Changes {
    const changes = new Map<number, Uint8Array | undefined>();
    for (let kind = this.#kind(); kind !== 0; kind = this.#kind()) {
      const key = this.number();
      if (kind === 6) {
        changes.set(key, this.#bytes());
      } else {
        const last = this.number();
        for (let removed = key; removed <= last; removed += 1) changes.set(removed, undefined);
      }
    }
    return changes;
  }
}
