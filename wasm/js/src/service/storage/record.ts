// The row in which a member records its state. `docs/reference/formats.md` describes it.
import type { Changes } from "../base/items.js";
import { RECORD_KEY } from "./keys.js";
import { storageError } from "./storage-error.js";
import type { Store } from "../base/store.js";

/** The state after the command at `index`, as a node has shown it. */
export interface StateRecord {
  readonly node: number;
  readonly index: number;
  /** The version of the application, and that of the data. */
  readonly own: number;
  readonly current: number;
  /** Whether the log is known to give another state, so that the record replaces its commands. */
  readonly replacesLog: boolean;
  /** Whether the state comes from a replay that nothing has confirmed, as after a kill, or in a store without a record. */
  readonly isUnconfirmed: boolean;
  /** Only in the record of a standalone node: the version with which its engine has run. See `runtime/eager-record.ts`. */
  readonly engineVersion?: number;
  /** The result of `MachineState.save`. */
  readonly state: Uint8Array;
}

export function encodeRecord({ state, ...fields }: StateRecord): Uint8Array<ArrayBuffer> {
  return new TextEncoder().encode(JSON.stringify({ ...fields, base64: state.toBase64() }));
}

export function decodeRecord(row: Uint8Array | undefined): StateRecord | undefined {
  try {
    const { base64, ...fields } = JSON.parse(new TextDecoder().decode(row)) as Omit<StateRecord, "state"> & {
      base64: string;
    };
    return { ...fields, state: Uint8Array.fromBase64(base64) };
  } catch {
    return undefined; // Without a record, the log counts.
  }
}

/**
 * Writes changes. If the store is full, tries again without a record that only guards the log: a member that fits
 * without it must keep running.
 */
export async function writeSparingRecord(store: Store, changes: Changes): Promise<void> {
  try {
    await store.write(changes);
  } catch (error) {
    if (storageError(error).detail !== "storage-full" || decodeRecord(changes.get(RECORD_KEY))?.replacesLog !== false)
      throw error;
    console.warn("raftbare: the store is too full for a record of the state: free space before you change `apply`");
    const rest = new Map([...changes].filter(([key]) => key !== RECORD_KEY));
    if (rest.size > 0) await store.write(rest);
  }
}
