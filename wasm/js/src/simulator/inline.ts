import { fromBase64 } from "../base64.js";
import { memoryOf } from "../instantiate.js";
import * as glue from "../wasm/simulator.js";
import { base64 } from "../wasm/simulator_inline.js";
import { bindSimulator } from "./binding.js";

// No top-level `await`: WebKit would run the second of two lazy importers before this module has finished.
bindSimulator(glue, memoryOf(glue, fromBase64(base64)));

export * from "./api.js";
