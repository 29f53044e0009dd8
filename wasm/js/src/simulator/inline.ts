import { memoryOf } from "../instantiate.js";
import * as glue from "../wasm/simulator.js";
import { base64 } from "../wasm/simulator_inline.js";
import { bindSimulator } from "./binding.js";

// No top-level `await`: WebKit would run the second of two lazy importers before this module has finished.
const module = Uint8Array.from(atob(base64), (byte) => byte.charCodeAt(0));
bindSimulator(glue, memoryOf(glue, module));

export * from "./api.js";
