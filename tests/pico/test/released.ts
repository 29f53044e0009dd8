// The stores that released firmware has written. `tests/released/0.1.6/README.md` says what they hold.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import type { Ring } from "../src/ring.js";

/** The offset of the store in the flash, as in `memory.x`. The store reaches to the end. */
export const STORE = 960 * 1024;

/** Restarts these boards with the stores that the boards of a cluster of 0.1.6 have left. */
export function bootFrom(cluster: Ring, name: string, ids: readonly number[]): void {
  const directory = process.env.RAFTBARE_RELEASED_FILES;
  if (directory === undefined) throw new Error("RAFTBARE_RELEASED_FILES is missing: `cargo xtask pico` sets it");
  for (const id of ids) {
    const board = cluster.board(id);
    cluster.powerOff(board);
    board.writeFlash(STORE, gunzipSync(readFileSync(join(directory, `0.1.6/picos/${name}.${id}.bin.gz`))));
    cluster.powerOn(board);
  }
}
