/// <reference lib="esnext.disposable" preserve="true" />
import { put } from "../binding.js";
import { plain } from "../show.js";
import { type Raw, simulator } from "./binding.js";
import { SimulatorWire } from "./wire.js";

/** A handle of an object in the simulator's module, valid until {@link Handle.free}. */
export abstract class Handle<R extends Raw> {
  #raw: R | undefined;

  /** @internal */
  constructor(raw: R) {
    this.#raw = raw;
  }

  /** @internal The object in the module. */
  protected get raw(): R {
    if (this.#raw === undefined) throw new Error(`this ${this.constructor.name} was freed`);
    return this.#raw;
  }

  /** @internal Frees the current object, and takes ownership of `raw`. */
  protected replace(raw: R): void {
    this.free();
    this.#raw = raw;
  }

  /** @internal Puts an argument where the module reads it. */
  protected put(bytes: Uint8Array): void {
    put(simulator(), this.raw, bytes);
  }

  /** @internal Reads a result. */
  protected at(address: number): SimulatorWire {
    return new SimulatorWire(simulator(), address);
  }

  /** @internal The state for developer tools. */
  protected view(): object {
    return {};
  }

  /** The state as `JSON.stringify` writes it, with bigints as decimal text. */
  toJSON(): unknown {
    return plain(this.view());
  }

  /** Frees the memory of this object, which can no longer be used. A second call does nothing. */
  free(): void {
    this.#raw?.free();
    this.#raw = undefined;
  }

  /** As {@link free}: `using` calls it at the end of the block. */
  [Symbol.dispose](): void {
    this.free();
  }
}
