// @ts-check
// Writes the stores of a standalone service that `wasm/js/test/deploy.test.mjs` reads. Run it like `npm.mjs`, with the names
// of the stores as further arguments. No page stops gracefully: each store is saved while its service runs.
import { Disk, ended, list } from "./simulated.mjs";
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";
import { Rejection, Service } from "raftbare/service";

const [directory = ".", ...names] = process.argv.slice(2);

/**
 * Starts a service, and writes all commands at once. Returns their outcomes.
 * @param {Disk} disk
 * @param {import("raftbare/service").Machine<any, any>} machine
 * @param {unknown[]} commands
 * @returns {Promise<PromiseSettledResult<unknown>[]>}
 */
async function write(disk, machine, commands) {
  const service = await ended(Service.start({ name: "list", store: disk.store(), machine }));
  return ended(Promise.allSettled(commands.map((command) => service.write(command))));
}

/** @type {Record<string, (disk: Disk) => Promise<unknown>>} */
const WRITERS = {
  replay: (disk) => write(disk, list, ["milk", "eggs"]),

  /** The snapshot after 1,000 commands fails, because JSON cannot hold a `Date`. */
  async "save-throws"(disk) {
    /** @type {import("raftbare/service").Machine<Map<string, Date>, number, [string, Date][]>} */
    const machine = {
      initial: new Map(),
      apply: (map) => map.set("last", new Date(Number(map.get("last") ?? 0) + 1)),
      save: (map) => [...map],
      load: (all) => new Map(all.map(([key, date]) => [key, new Date(date)])),
    };
    const last = (await write(disk, machine, [...Array(1_100).keys()])).at(-1);
    assert.match(last?.status === "rejected" ? last.reason.message : "", /cannot be saved/);
  },

  rejections(disk) {
    /** @type {(sum: number, more: number) => number} */
    const apply = (sum, more) => {
      if (more < 0) throw new Rejection("the amount must not be negative");
      return sum + more;
    };
    return write(disk, { initial: 0, apply }, [5, ...Array(100).fill(-1)]);
  },

  /** Continues the store `backup` of `npm.mjs`, after a rollback of the package. */
  "backup-and-log"(disk) {
    const rows = gunzipSync(readFileSync(join(directory, "../../0.1.7/npm/backup.json.gz")));
    for (const [key, row] of JSON.parse(rows.toString())) disk.rows.set(key, Uint8Array.from(row));
    return write(disk, { ...list, version: 2, load: (items) => items }, ["tea"]);
  },
};

for (const name of names) {
  const disk = new Disk();
  await (WRITERS[name] ?? assert.fail(`there is no store "${name}"`))(disk);
  const rows = [...disk.rows].map(([key, row]) => [key, [...row]]);
  writeFileSync(join(directory, `${name}.json.gz`), gzipSync(JSON.stringify(rows), { level: 9 }));
}
