// Before TypeScript 5.7, `Uint8Array` is not generic: the condition below is true, and its other branch is an error. The
// directive is a doc comment, because only those reach the declarations.
// biome-ignore-all lint/suspicious/noTsIgnore: the error exists only in old compilers.
// biome-ignore-all lint/suspicious/noExplicitAny: only `any` is assignable in both directions.

/**
 * A `Uint8Array` that the web's APIs accept, such as `WebSocket.send`. The bytes that this package creates are never in a
 * `SharedArrayBuffer`. Unlike with `Uint8Array<ArrayBuffer>`, you can also assign any `Uint8Array` to this type.
 */
export type Bytes = OfAnyBuffer;

/** @ts-ignore */
type OfAnyBuffer = Uint8Array extends ReturnType<Uint8Array["slice"]> ? Uint8Array : Uint8Array<any>;
