import { decodeModule } from "../inlined-module.js";
import { memoryOf } from "../instantiate.js";
import * as glue from "../wasm/simulator.js";
import { base64 } from "../wasm/simulator_inline.js";
import { bindSimulator } from "./binding.js";

// No top-level `await`: WebKit would run the second of two lazy importers before this module has finished.
bindSimulator(glue, memoryOf(glue, decodeModule(base64)));

export * from "./api.js";
