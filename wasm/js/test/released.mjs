// @ts-check
// The files that released versions have written.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";

/**
 * Reads a file of `tests/released/VERSION/npm`, and decompresses it if its name ends with `.gz`.
 * @param {string} version
 * @param {string} name
 */
export function readReleased(version, name) {
  const bytes = readFileSync(join(`${process.env.RAFTBARE_ROOT}`, "tests/released", version, "npm", name));
  return name.endsWith(".gz") ? gunzipSync(bytes) : bytes;
}

/**
 * Returns the rows of the store in `NAME.json.gz`.
 * @param {string} version
 * @param {string} name
 */
export function releasedRows(version, name) {
  /** @type {[number, number[]][]} */
  const rows = JSON.parse(readReleased(version, `${name}.json.gz`).toString());
  return new Map(rows.map(([key, row]) => [key, Uint8Array.from(row)]));
}
