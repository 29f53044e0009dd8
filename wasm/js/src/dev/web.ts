import { instantiate } from "../instantiate.js";
import * as glue from "../wasm/raftbare_dev.js";

await instantiate(glue, new URL("../wasm/raftbare_dev_bg.wasm", import.meta.url));

export * from "../api.js";
