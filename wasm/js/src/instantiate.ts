import { type Binding, bind, isBound } from "./binding.js";
import { explainPolicy } from "./policy.js";

/** The glue code that wasm-bindgen generates for a module. */
interface Glue {
  readonly RawNode: Binding["RawNode"];
  initSync(source: { module: BufferSource | WebAssembly.Module }): { readonly memory: WebAssembly.Memory };
}

/** Instantiates a module from bytes. If another entry point has done so already, both share the instance. */
export function instantiateSync(glue: Glue, module: BufferSource | WebAssembly.Module): void {
  bind({ RawNode: glue.RawNode, memory: memoryOf(glue, module) as Binding["memory"] });
}

/** Instantiates a module unless its glue code has an instance, and returns the memory of the instance. */
export function memoryOf(glue: Glue, module: BufferSource | WebAssembly.Module): WebAssembly.Memory {
  try {
    return glue.initSync({ module }).memory;
  } catch (error) {
    return explainPolicy(error);
  }
}

/**
 * Fetches and instantiates a module.
 *
 * The glue code could fetch the module too, but it would replace an instance that another entry point has created
 * meanwhile, together with the memory of that instance's nodes.
 */
export async function instantiate(glue: Glue, source: unknown): Promise<void> {
  if (!isBound(glue.RawNode)) instantiateSync(glue, await compiled(source).catch(explainPolicy));
}

/** Compiles a module from a URL, a response or a promise of one, bytes, or a compiled module. */
async function compiled(source: unknown): Promise<WebAssembly.Module> {
  const isAddress = typeof source === "string" || source instanceof URL || source instanceof Request;
  const given = await (isAddress ? fetch(source) : source);
  if (given instanceof WebAssembly.Module) return given;
  if (!(given instanceof Response)) return WebAssembly.compile(given as BufferSource);
  if (!given.ok)
    throw new Error(`cannot load the WebAssembly module: ${given.status} ${given.statusText} ${given.url}`);
  return WebAssembly.compile(await given.arrayBuffer());
}
