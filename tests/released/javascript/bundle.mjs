// @ts-check
// Bundles the `Service` and the lock of the last release, for the tests in this directory.
//
// `cargo xtask released-npm` installs today's package beside the released tests, and copies this directory below them, so
// `..` has the released helpers. It adds the released TypeScript as `src`, and a WebAssembly module in `src/wasm`: the
// released one in a long run, and otherwise that of today's package.
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { tool } from "../tools.mjs";

const WASM = "src/wasm";

/** Generates the files that the released `pack.mjs` adds to the bindings of a module. */
async function completeModule() {
  // The generator reads the bindings of all modules, but a `Service` uses only its own.
  for (const module of ["raftbare", "raftbare_dev", "simulator"]) {
    for (const extension of ["js", "d.ts"]) writeFileSync(join(WASM, `${module}.${extension}`), "");
  }
  const generator = pathToFileURL(`${process.env.RAFTBARE_JS}/scripts/boundary.mjs`);
  /** @type {{ generateBoundary(directory: string): void }} */
  const { generateBoundary } = await import(generator.href);
  generateBoundary(WASM);
  const base64 = readFileSync(join(WASM, "service_bg.wasm"), "base64");
  writeFileSync(join(WASM, "service_inline.js"), `export const base64 = "${base64}";\n`);
}

if (process.env.RAFTBARE_LONG !== undefined) await completeModule();

/** @type {typeof import("esbuild")} */
const { build } = await tool("esbuild");
await build({
  entryPoints: { "released-service": "src/service/api.ts", "released-lock": "src/service/lock.ts" },
  bundle: true,
  format: "esm",
  platform: "node",
  outdir: ".",
  outExtension: { ".js": ".mjs" },
});
