// The keys of rows that several modules know. The first two are those of `wasm/src/service/disk.rs`.

export const SNAPSHOT_KEY = -1;
/** The stored commit index. */
export const APPLIED_KEY = -2;
/** The state that the replay guard has recorded. Like the backup, it has a serial that no command has. */
export const RECORD_KEY = -1_002;

/** Returns the index of the last log entry in a node's rows, or 0. The key of an entry is its index. */
export function lastIndexIn(rows: ReadonlyMap<number, Uint8Array>): number {
  return [...rows.keys()].reduce((a, b) => Math.max(a, b), 0);
}

/** Returns a copy of a node's rows, from which an engine applies the log up to this index in its first turn. */
export function withCommitIndex(rows: ReadonlyMap<number, Uint8Array>, index: number): Map<number, Uint8Array> {
  return new Map(rows).set(APPLIED_KEY, new Uint8Array(BigUint64Array.of(BigInt(index)).buffer));
}
