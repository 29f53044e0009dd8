// The record in which a standalone node with many clients stores its state at each write.
//
// A snapshot has the session of each client of the last day. So such a node keeps its last snapshot and its log, which
// together give the sessions, and stores only its state. The next start first folds these three into the snapshot that
// the node has spared itself. No code of the application ever sees the older snapshot or the commands.
import type { Changes } from "../base/items.js";
import { Engine } from "../engine/engine.js";
import type { MachineState } from "../machine/machine.js";
import { RECORD_KEY, SNAPSHOT_KEY, withCommitIndex } from "../storage/keys.js";
import { decodeRecord, encodeRecord } from "../storage/record.js";

/** The engine requests the state in its first turn, and stores the snapshot as soon as its first batch is durable. */
const MAX_TURNS = 4;

/**
 * Returns the changes that store the state after the command at `index`. They are written for 0.1.13 too: with
 * `replacesLog` and the commit index, that release continues from the record.
 */
export function recordState<State, Command>(
  machine: MachineState<State, Command>,
  engine: Engine,
  index: number,
): Changes {
  const { own, current } = machine.versions;
  const flags = { replacesLog: true, isUnconfirmed: false, engineVersion: engine.version };
  const record = encodeRecord({ node: engine.view().id, index, own, current, ...flags, state: machine.save() });
  return new Map([...engine.unsaved(), [RECORD_KEY, record]]);
}

/** Returns the changes that replace such a record by a snapshot. The snapshot has the versions of the recording code. */
export async function foldRecord(rows: ReadonlyMap<number, Uint8Array>): Promise<Changes> {
  const record = decodeRecord(rows.get(RECORD_KEY));
  if (record?.engineVersion === undefined) return new Map();
  const changes = new Map<number, Uint8Array | undefined>([[RECORD_KEY, undefined]]);
  // Without the record's log entry, a snapshot is newer than the record.
  if (!rows.has(record.index)) return changes;
  const engine = await Engine.start(record.node, [], withCommitIndex(rows, record.index), record.engineVersion);
  engine.saveSoon();
  for (let turns = 0; turns < MAX_TURNS && !changes.has(SNAPSHOT_KEY); turns += 1) {
    for (const item of engine.turn(0)) {
      if (item.type === "save" && turns === 0) engine.save(record.state);
      if (item.type !== "store") continue;
      for (const [key, row] of item.changes) changes.set(key, row);
      if (item.isBatch) engine.stored();
    }
  }
  engine.free();
  return changes.has(SNAPSHOT_KEY) ? changes : new Map();
}
