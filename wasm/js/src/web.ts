import { instantiate } from "./instantiate.js";
import * as glue from "./wasm/raftbare.js";

await instantiate(glue, new URL("./wasm/raftbare_bg.wasm", import.meta.url));

export * from "./api.js";
