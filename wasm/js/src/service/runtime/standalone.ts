import { BACKUP_KEY, decodeBackup, encodeBackup } from "../storage/backup.js";
import type { Acknowledgement, ClientWrite, Engine } from "../engine/engine.js";
import type { Apply, Changes } from "../base/items.js";
import { RECORD_KEY, SNAPSHOT_KEY } from "../storage/keys.js";
import type { MachineState } from "../machine/machine.js";
import { MAX_REJECTIONS, UNTAGGED } from "../machine/rejections.js";
import { recordState } from "./eager-record.js";
import { type SnapshotDefect, describeDefect } from "../machine/snapshot-defect.js";

/** Up to this saved length, each command is stored as a snapshot. */
const MAX_EAGER_LENGTH = 1 << 17;
/** What the session of a client takes in a snapshot. */
const SESSION_BYTES = 23;
/** Up to this length, sessions are not worth a record. */
const MAX_EAGER_SESSION_BYTES = 1 << 12;
/** A larger state waits until writes have paused for this long, and for a second for each megabyte. */
const MIN_PAUSE_MS = 250;
const BYTES_PER_MS = 1_000;

/**
 * The storage policy of a node without a transport and without peers. It stores states instead of commands, so that
 * no later deployment replays a command.
 *
 * No peer relies on this node's log. So the event loop lets the engine run ahead of the store, and writes all changes
 * of a run atomically: a snapshot then costs no further transaction. The loop reports nothing until that write is
 * durable.
 */
export class Standalone<State, Command> {
  readonly #machine: MachineState<State, Command>;
  readonly #engine: Engine;
  readonly #storedBackup: Uint8Array | undefined;
  /** The backup that must be stored together with the next snapshot, which overwrites the unconverted state. */
  #nextBackup: Uint8Array | undefined;
  /** Whether the state comes from a conversion that is not stored, and that the next start would not reproduce. */
  #isConversionUnique = false;
  #changes = new Map<number, Uint8Array | undefined>();
  /** When the state has last changed, until a snapshot was attempted. A new store lacks even `initial`. */
  #changedMs: number | undefined = 0;
  /** The index of the last command. */
  #lastCommand = 0;
  /** The length of the commands since the last snapshot. */
  #logLength = 0;
  /** Whether the newest stored state is in a record. */
  #hasRecord = false;
  /** The result of the last check of the state. */
  #defect: SnapshotDefect | undefined;
  #isStateChecked = false;
  /** Whether the last snapshot that the engine has requested was declined. */
  #isOverdue = false;
  /** The rejected writes that their clients can still retry, by log index. */
  readonly #rejectedClientWrites = new Map<number, ClientWrite>();

  constructor(machine: MachineState<State, Command>, engine: Engine, storedBackup: Uint8Array | undefined) {
    this.#machine = machine;
    this.#engine = engine;
    this.#storedBackup = storedBackup;
  }

  get problems(): readonly string[] {
    return this.#defect === undefined ? [] : [describeDefect(this.#defect)];
  }

  /** Loads the stored snapshot. A reproducible conversion is not stored, so that the previous version can return. */
  load(snapshot: Uint8Array): void {
    const readBackup = () => this.#storedBackup && decodeBackup(this.#storedBackup);
    const original = this.#machine.load(snapshot, readBackup);
    const isConverted = this.#machine.wasConvertedFrom(original.saved);
    this.#nextBackup = isConverted ? encodeBackup(original) : undefined;
    this.#isConversionUnique = isConverted && this.#machine.loadsDifferently(original, readBackup);
    this.#changedMs = undefined;
    this.#isStateChecked = false;
  }

  onCommand({ index, command }: Apply, nowMs: number): void {
    this.#logLength += command.length;
    this.#lastCommand = index;
    if (this.#changedMs !== -Infinity) this.#changedMs = nowMs;
    this.#isStateChecked = false;
  }

  /** Records the outcome of a client's write. */
  onClientWrite(write: ClientWrite, index: number, isRejected: boolean): void {
    const rejected = this.#rejectedClientWrites;
    this.onAcknowledged(write);
    if (isRejected) rejected.set(index, write);
    if (rejected.size > MAX_REJECTIONS) rejected.delete(rejected.keys().next().value!);
  }

  /** Forgets the rejections that a client has received, because each write stores all the others again. */
  onAcknowledged({ session, openFrom }: Acknowledgement): void {
    for (const [index, write] of this.#rejectedClientWrites) {
      if (write.session !== session || write.number >= openFrom) continue;
      this.#rejectedClientWrites.delete(index);
      this.#machine.rejections.forget(UNTAGGED, index);
    }
  }

  /** Makes the snapshot of a large state due now. */
  skipPause(): void {
    if (this.#changedMs !== undefined) this.#changedMs = -Infinity;
  }

  /** Returns whether the node must take a snapshot now. Stores a record instead, if sessions would fill that snapshot. */
  pollSnapshot(nowMs: number, isStopping: boolean): boolean {
    const { versions, savedLength } = this.#machine;
    if (this.#isConversionUnique && this.#checkState() === undefined) return true;
    // The older snapshot and the log can have data that the user has deleted.
    if (isStopping && this.#hasRecord) this.#changedMs ??= nowMs;
    // The previous version cannot read a snapshot of this version, which would prevent a rollback.
    if (this.#changedMs === undefined || versions.current < versions.own) return false;
    const hasPaused = isStopping || nowMs - this.#changedMs >= Math.max(MIN_PAUSE_MS, savedLength / BYTES_PER_MS);
    if (savedLength > MAX_EAGER_LENGTH && !hasPaused) return false;
    this.#changedMs = undefined;
    const defect = this.#checkState();
    if (defect !== undefined) return this.#isOverdue && !defect.isFatal;
    if (isStopping || !this.#prefersRecord()) return true;
    this.stage(recordState(this.#machine, this.#engine, this.#lastCommand));
    this.#hasRecord = true;
    return false;
  }

  /** A record pays while the sessions are longer than the state, and longer than the log that it makes the node keep. */
  #prefersRecord(): boolean {
    const { savedLength } = this.#machine;
    // The backup of a conversion is stored with a snapshot.
    if (savedLength > MAX_EAGER_LENGTH || this.#nextBackup !== undefined) return false;
    return SESSION_BYTES * this.#engine.sessionCount > Math.max(savedLength, this.#logLength, MAX_EAGER_SESSION_BYTES);
  }

  /**
   * Returns whether the node must keep its log although the engine requests a snapshot. A lossy snapshot is taken then,
   * because applications omit caches on purpose, and their logs must not grow forever.
   */
  declineSnapshot(): boolean {
    // Under steady writes, a search for lost data would cost more than the snapshot.
    const defect = this.#isStateChecked ? this.#defect : this.#machine.findFatalDefect();
    this.#isOverdue = defect?.isFatal === true;
    if (this.#isOverdue) this.#defect = defect;
    return this.#isOverdue;
  }

  #checkState(): SnapshotDefect | undefined {
    if (!this.#isStateChecked) this.#defect = this.#machine.findSnapshotDefect();
    this.#isStateChecked = true;
    return this.#defect;
  }

  /** Adds changes to the write of the current run. */
  stage(changes: Changes): void {
    for (const [key, row] of changes) this.#changes.set(key, row);
    if (!changes.has(SNAPSHOT_KEY)) return;
    if (this.#hasRecord) this.#changes.set(RECORD_KEY, undefined);
    this.#hasRecord = false;
    this.#logLength = 0;
    if (this.#nextBackup === undefined) return;
    this.#changes.set(BACKUP_KEY, this.#nextBackup);
    this.#nextBackup = undefined;
    this.#isConversionUnique = false;
  }

  takeChanges(): Changes {
    const changes = this.#changes;
    this.#changes = new Map();
    return changes;
  }
}
