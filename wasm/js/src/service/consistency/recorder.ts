import type { Changes } from "../base/items.js";
import { APPLIED_KEY, RECORD_KEY, SNAPSHOT_KEY } from "../storage/keys.js";
import type { MachineState } from "../machine/machine.js";
import { type StateRecord, encodeRecord } from "../storage/record.js";

/** Records take at most 100 kB a second, after a burst of 20 kB. */
const [BYTES_PER_MS, BURST_MS] = [100, 200];
const MAX_BYTES = 1 << 25;
/** The pause after a state that cannot be saved. */
const RETRY_MS = 10_000;

/** Decides when a member records its state, and when it needs a snapshot because its log no longer gives that state. */
export class Recorder<State, Command> {
  readonly #machine: MachineState<State, Command>;
  readonly #node: number;
  /** The index of the last command since the last load, and that of the stored record. */
  #last = 0;
  #recorded: number;
  /** Whether the stored commit index covers the last command, so that the next replay reaches it. */
  #isCommitStored = true;
  #nextMs = -BURST_MS;
  /** The progress of the snapshot that must follow when the state has ceased to match the log. */
  #snapshot: "none" | "due" | "requested" | "saved" = "none";
  /** The stored record with its new flag, until that is stored too. The snapshot can take until the first write. */
  #restored: StateRecord | undefined;
  /** A state from a replay can stem from faulty code, unless it matches a confirmed record, or a new command has come. */
  isConfirmed = false;

  constructor(machine: MachineState<State, Command>, node: number, recordedIndex: number) {
    this.#machine = machine;
    this.#node = node;
    this.#recorded = recordedIndex;
  }

  /** Called after the state was loaded from a snapshot. */
  onLoad(): void {
    this.#last = 0;
    this.#snapshot = "none";
  }

  onCommand(index: number, isReplayed: boolean): void {
    this.#last = index;
    this.#isCommitStored = isReplayed;
  }

  /** Called when the node continues from its record. That keeps its state and versions, so that the previous code can return. */
  onRestored(record: StateRecord): void {
    this.#snapshot = "due";
    if (!record.replacesLog) this.#restored = { ...record, replacesLog: true };
  }

  /** Called when the node has taken the leader's state. */
  onReplaced(): void {
    this.#snapshot = "due";
    this.#recorded = 0;
    this.isConfirmed = true;
  }

  /** Returns whether a snapshot is due. It waits for the version to take effect, so that a rollback can read it. */
  pollSnapshot(): boolean {
    const { current, own } = this.#machine.versions;
    if (this.#snapshot !== "due" || current < own) return false;
    this.#snapshot = "requested";
    return true;
  }

  /** Called when the state was saved for a snapshot. */
  onSaved(): void {
    if (this.#snapshot !== "none") this.#snapshot = "saved";
  }

  /** Called for all changes of the store, before {@link withRecord}. */
  onChanges(changes: Changes): void {
    if (this.#snapshot === "saved" && changes.has(SNAPSHOT_KEY)) this.#snapshot = "none";
    this.#isCommitStored ||= changes.has(APPLIED_KEY);
  }

  /** Adds a record to these changes, if one is due. At `Infinity`, any new state is due. */
  withRecord(changes: Changes, nowMs: number): Changes {
    const record = this.#restored ?? this.#pollRecord(nowMs);
    this.#restored = undefined;
    return record === undefined ? changes : new Map([...changes, [RECORD_KEY, encodeRecord(record)]]);
  }

  #pollRecord(nowMs: number): StateRecord | undefined {
    if (this.#last <= this.#recorded || !this.#isCommitStored || nowMs < this.#nextMs) return undefined;
    this.#recorded = this.#last;
    const state = this.#machine.trySave();
    this.#nextMs =
      Math.max(this.#nextMs, nowMs - BURST_MS) + (state === undefined ? RETRY_MS : state.length / BYTES_PER_MS);
    if (state === undefined || state.length > MAX_BYTES) return undefined;
    const { own, current } = this.#machine.versions;
    const [replacesLog, isUnconfirmed] = [this.#snapshot !== "none", !this.isConfirmed];
    return { node: this.#node, index: this.#last, own, current, replacesLog, isUnconfirmed, state };
  }
}
