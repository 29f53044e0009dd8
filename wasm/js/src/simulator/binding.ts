import type { Binding } from "../binding.js";
import type * as generated from "../wasm/classes.js";

/** Common methods of all classes in the simulator's module; see `wasm/src/simulator`. */
export interface Raw {
  free(): void;
  reserve(length: number): number;
}

/** The classes that wasm-bindgen generates for the simulator's module. */
type Classes = Omit<typeof generated, "RawReadToken">;

/** The simulator's module, which has nodes, too. */
export type SimulatorBinding = Binding & Classes;

let binding: SimulatorBinding | undefined;

/** Registers the instantiated module. */
export function bindSimulator(classes: Classes, memory: { readonly buffer: unknown }): void {
  binding = { ...classes, memory: memory as Binding["memory"] };
}

/** Returns the module. Throws if it is not instantiated yet. */
export function simulator(): SimulatorBinding {
  if (binding === undefined) throw new Error("the simulator is not ready");
  return binding;
}
