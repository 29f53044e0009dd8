// The compiler checks the TypeScript against the declarations that wasm-bindgen generates from the Rust side.
import assert from "node:assert/strict";
import { cpSync, mkdtempSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { pathToFileURL } from "node:url";
import { here, run, typeRoots } from "./tools.mjs";

const js = process.env.RAFTBARE_JS;
const { generateBoundary } = await import(pathToFileURL(join(js, "scripts/boundary.mjs")));

/** Returns a copy of the package's sources, after a change of Rust that has this effect on the declarations. */
function sourcesAfter(change) {
  const project = mkdtempSync(join(here, "boundary-"));
  for (const name of ["src", "tsconfig.json"]) cpSync(join(js, name), join(project, name), { recursive: true });
  const wasm = join(project, "src/wasm");
  for (const name of readdirSync(wasm).filter((name) => name.endsWith(".d.ts"))) {
    writeFileSync(join(wasm, name), change(readFileSync(join(wasm, name), "utf8")));
  }
  generateBoundary(wasm);
  return project;
}

async function errorsAfter(change) {
  const options = ["--noEmit", "--noErrorTruncation", "--typeRoots", typeRoots];
  const { output } = await run("typescript", "tsc", "--project", sourcesAfter(change), ...options);
  return output;
}

test("a new variant of any enum does not compile", async () => {
  const names = new Set();
  const errors = await errorsAfter((text) =>
    text.replace(/^(export enum (\w+) \{.*?)^\}/gms, (_, variants, name) => {
      names.add(name.toLowerCase());
      return `${variants}    New${name.toLowerCase()} = ${variants.match(/ = \d+,$/gm).length},\n}`;
    }),
  );
  assert.ok(names.size >= 20, `${names.size} enums`);
  const unnoticed = [...names].filter((name) => !errors.includes(`"new${name}"`));
  assert.deepEqual(unnoticed, [], errors);
});

test("a call with an argument that Rust no longer takes does not compile", async () => {
  const errors = await errorsAfter((text) => text.replace(/ (drain|crash)\(.*\)/g, " $1()"));
  assert.match(errors, /node-class\.ts.*Expected 0 arguments/);
  assert.match(errors, /simulation\.ts.*Expected 0 arguments/);
});

test("the names follow their codes", async () => {
  const swap = (text) => text.replace(" Follower = 0", " Follower = 2").replace(" Leader = 2", " Leader = 0");
  const { RoleCode } = await import(pathToFileURL(join(sourcesAfter(swap), "src/wasm/codes.js")));
  assert.deepEqual(RoleCode, ["leader", "candidate", "follower"]);
});
