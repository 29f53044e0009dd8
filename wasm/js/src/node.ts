// `raftbare/file` on a server. A bundle for a server, such as that of Next.js, has no `.wasm` file beside it.
export * from "./inline.js";
