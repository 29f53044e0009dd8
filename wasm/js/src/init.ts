import { instantiate, instantiateSync } from "./instantiate.js";
import * as glue from "./wasm/raftbare.js";

/**
 * Loads the module from a URL, a `Response` or a promise of one, its bytes, or a compiled `WebAssembly.Module`. Without
 * an argument, loads the file in the package.
 *
 * ```ts
 * import { Node, init } from "raftbare/init";
 *
 * await init(fetch("/assets/raftbare_bg.wasm"));
 * ```
 */
export async function init(
  source: string | object = new URL("./wasm/raftbare_bg.wasm", import.meta.url),
): Promise<void> {
  await instantiate(glue, source);
}

/**
 * Like {@link init}, but synchronous, from bytes or a compiled module.
 *
 * ```ts
 * import { Node, initSync } from "raftbare/init";
 * import { readFileSync } from "node:fs";
 *
 * initSync(readFileSync(fileURLToPath(import.meta.resolve("raftbare/raftbare_bg.wasm"))));
 * ```
 */
export function initSync(module: object): void {
  instantiateSync(glue, module as WebAssembly.Module);
}

export * from "./api.js";
