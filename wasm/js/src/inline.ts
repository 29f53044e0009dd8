import { fromBase64 } from "./base64.js";
import { instantiateSync } from "./instantiate.js";
import * as glue from "./wasm/raftbare.js";
import { base64 } from "./wasm/raftbare_inline.js";

instantiateSync(glue, fromBase64(base64));

export * from "./api.js";
