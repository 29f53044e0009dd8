import { show } from "./show.js";
import type { RawReadToken } from "./wasm/classes.js";

/** @internal Wraps a token that the module has returned. */
export let makeToken: (raw: RawReadToken) => ReadToken;
/** @internal Unwraps a token. Returns `undefined` for any other value. */
export let rawToken: (token: unknown) => RawReadToken | undefined;

/**
 * A read that {@link RaftNode.readIndex} has begun. It belongs to this process: it cannot be stored or sent.
 *
 * ```ts
 * const token: ReadToken | undefined = node.readIndex();
 * ```
 */
export class ReadToken {
  readonly #raw: RawReadToken;

  private constructor(raw: RawReadToken) {
    this.#raw = raw;
  }

  static {
    show(ReadToken.prototype, "ReadToken", () => ({}));
    makeToken = (raw) => new ReadToken(raw);
    rawToken = (token) => (typeof token === "object" && token !== null && #raw in token ? token.#raw : undefined);
  }
}
