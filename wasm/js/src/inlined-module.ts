/**
 * Decodes a WebAssembly module that the package has as base64. `Node` and the simulator also run in browsers without
 * `Uint8Array.fromBase64`. `Uint8Array.from` with a callback takes many times as long as this loop.
 */
export function decodeModule(base64: string): Uint8Array<ArrayBuffer> {
  const text = atob(base64);
  const bytes = new Uint8Array(text.length);
  for (let at = 0; at < text.length; at += 1) bytes[at] = text.charCodeAt(at);
  return bytes;
}
