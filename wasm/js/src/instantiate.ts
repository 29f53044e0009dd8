import { type Binding, bind, isBound } from "./binding.js";

/** The functions that the generator writes for a module. */
interface Glue {
  readonly RawNode: Binding["RawNode"];
  initSync(source: { module: BufferSource | WebAssembly.Module }): { readonly memory: WebAssembly.Memory };
}

/** Makes a module ready whose bytes are there. If another entry has done that already, both share its instance. */
export function readySync(glue: Glue, module: BufferSource | WebAssembly.Module): void {
  bind({ RawNode: glue.RawNode, memory: glue.initSync({ module }).memory as Binding["memory"] });
}

/**
 * Makes a module ready that must be loaded first.
 *
 * The glue could load it, too, but would replace an instance that another entry has made meanwhile, together with the
 * memory of its nodes.
 */
export async function ready(glue: Glue, source: unknown): Promise<void> {
  if (!isBound(glue.RawNode)) readySync(glue, await compiled(source));
}

/** Takes an address, a response or a promise of one, bytes, or a module. */
async function compiled(source: unknown): Promise<WebAssembly.Module> {
  const isAddress = typeof source === "string" || source instanceof URL || source instanceof Request;
  const given = await (isAddress ? fetch(source) : source);
  if (given instanceof WebAssembly.Module) return given;
  if (!(given instanceof Response)) return WebAssembly.compile(given as BufferSource);
  if (!given.ok)
    throw new Error(`cannot load the WebAssembly module: ${given.status} ${given.statusText} ${given.url}`);
  return WebAssembly.compile(await given.arrayBuffer());
}
