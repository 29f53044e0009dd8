import * as glue from "../wasm/simulator.js";
import { base64 } from "../wasm/simulator_inline.js";
import { bindSimulator } from "./binding.js";

const module = await WebAssembly.compile(Uint8Array.from(atob(base64), (byte) => byte.charCodeAt(0)));
bindSimulator(glue, (await glue.default({ module_or_path: module })).memory);

export * from "./api.js";
