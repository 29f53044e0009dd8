// `raftbare/dev` on a server. A bundle for a server has no `.wasm` file beside it.
import { fromBase64 } from "../base64.js";
import { instantiateSync } from "../instantiate.js";
import * as glue from "../wasm/raftbare_dev.js";
import { base64 } from "../wasm/raftbare_dev_inline.js";

instantiateSync(glue, fromBase64(base64));

export * from "../api.js";
