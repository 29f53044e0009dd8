import { readFileSync } from "node:fs";
import { instantiateSync } from "./instantiate.js";
import * as glue from "./wasm/raftbare.js";

instantiateSync(glue, readFileSync(new URL("./wasm/raftbare_bg.wasm", import.meta.url)));

export * from "./api.js";
