// `raftbare/dev` on a server. A bundle for a server has no `.wasm` file beside it.
import { decodeModule } from "../inlined-module.js";
import { instantiateSync } from "../instantiate.js";
import * as glue from "../wasm/raftbare_dev.js";
import { base64 } from "../wasm/raftbare_dev_inline.js";

instantiateSync(glue, decodeModule(base64));

export * from "../api.js";
