// `raftbare/simulator/file` on a server. A bundle for a server has no `.wasm` file beside it.
export * from "./inline.js";
