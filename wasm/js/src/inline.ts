import { decodeModule } from "./inlined-module.js";
import { instantiateSync } from "./instantiate.js";
import * as glue from "./wasm/raftbare.js";
import { base64 } from "./wasm/raftbare_inline.js";

instantiateSync(glue, decodeModule(base64));

export * from "./api.js";
