// Generates what TypeScript knows of the Rust side, from the declarations that wasm-bindgen has written.
//
// The shared TypeScript cannot import wasm-bindgen's own files: each belongs to one module, and needs the DOM's types.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const MODULES = ["raftbare", "raftbare_dev", "service", "simulator"];

/** The enums whose variants TypeScript spells as in `"timed-out"`. The others are in camel case. */
const KEBAB_CASE = ["CommitStatusCode", "OutcomeCode", "StepDownCode", "StopReasonCode", "TransferOutcomeCode"];

const HEADER = "// Generated from the Rust sources by scripts/boundary.mjs.\n";

/**
 * Returns the names of an enum's variants, each at the index of its code.
 * @param {string} name
 * @param {string} body
 */
function variantsOf(name, body) {
  /** @type {string[]} */
  const words = [];
  for (const [, variant = "", code] of body.matchAll(/^ +(\w+) = (\d+),$/gm)) {
    const camelCase = variant.replace(/^./, (letter) => letter.toLowerCase());
    words[Number(code)] = KEBAB_CASE.includes(name) ? camelCase.replace(/[A-Z]/g, "-$&").toLowerCase() : camelCase;
  }
  assert.equal(Object.keys(words).length, words.length, `the codes of ${name} must count from 0 without a gap`);
  return words;
}

/**
 * Writes `codes.js`: for each enum, a table of its variants, and their union as a type of the same name.
 * @param {string} directory
 */
function writeCodes(directory) {
  /** @type {Map<string, string>} */
  const tables = new Map();
  for (const module of MODULES) {
    const declarations = readFileSync(join(directory, `${module}.d.ts`), "utf8");
    for (const [, name = "", body = ""] of declarations.matchAll(/^export enum (\w+) \{(.*?)^\}/gms)) {
      const table = JSON.stringify(variantsOf(name, body));
      assert.equal(table, tables.get(name) ?? table, `${name} must be the same in all modules`);
      tables.set(name, table);
    }
  }
  let values = HEADER;
  let types = HEADER;
  for (const [name, table] of tables) {
    values += `export const ${name} = ${table};\n`;
    types += `export declare const ${name}: readonly ${table};\nexport type ${name} = (typeof ${name})[number];\n`;
  }
  writeFileSync(join(directory, "codes.js"), values);
  writeFileSync(join(directory, "codes.d.ts"), types);
}

/**
 * Writes `classes.d.ts`: the classes of the simulator's module, which include those of a node.
 * @param {string} directory
 */
function writeClasses(directory) {
  const declarations = readFileSync(join(directory, "simulator.d.ts"), "utf8");
  const items = declarations.match(/^export (class|enum) .*?^\}\n/gms) ?? [];
  // The enums occur in signatures, but must not count as values of the module.
  const types = items.join("").replace(/^export enum/gm, "declare enum");
  const reference = '/// <reference lib="esnext.disposable" />\n';
  writeFileSync(join(directory, "classes.d.ts"), `${HEADER}${reference}${types}export {};\n`);
}

/**
 * Removes the enums from the glue code. Nothing reads them there, and bundlers would keep them.
 * @param {string} directory
 */
function removeEnums(directory) {
  const enumWithComment = /^\/\*\*\n( \*.*\n)+export const \w+ = Object\.freeze\(\{\n( .*\n)+\}\);\n/gm;
  for (const module of MODULES) {
    const glue = join(directory, `${module}.js`);
    writeFileSync(glue, readFileSync(glue, "utf8").replace(enumWithComment, ""));
  }
}

/**
 * Generates the files beside those of wasm-bindgen.
 * @param {string} directory
 */
export function generateBoundary(directory) {
  writeCodes(directory);
  writeClasses(directory);
  removeEnums(directory);
}
