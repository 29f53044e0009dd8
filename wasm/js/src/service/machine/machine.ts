import type { Bytes } from "../../bytes.js";
import { Application, type Context, type Machine, type SavedState, type VersionedState } from "./application.js";
import { checksumOf, hashSaved } from "./checksum.js";
import { type Decoded, type Encoded, type Verdict, commandToJson, decodeCommand, encodeCommand } from "./commands.js";
import { type Applied, DryRun, type Unapplied } from "./dry-run.js";
import { Rejection, ServiceError, isRejection, reason } from "../base/error.js";
import {
  CHANGED_APPLY,
  CHANGE_BEFORE_REJECTION,
  FAILED_COMMAND,
  FAILED_REPLAY,
  REJECTED_BY_LEADER,
  applyError,
  rejectionMessage,
  rejectsCommand,
} from "./failures.js";
import type { Apply, Proposal } from "../base/items.js";
import { LiveState } from "./live-state.js";
import { Rejections } from "./rejections.js";
import { ReplayCheck } from "./replay-check.js";
import { Serials, follows } from "./serials.js";
import { type SnapshotDefect, jsonChanges } from "./snapshot-defect.js";
import { Tip } from "./tip.js";
import { Versions, versionUpTo } from "./versions.js";

export { type Backup, type Context, type Machine, checkMachine, checkNotApplying } from "./application.js";
export type { Encoded };

/** Flags in the first byte of a saved state. */
const IS_BYTES = 1;
const HAS_CURRENT = 2;
const HAS_SERIALS = 4;
const HAS_REJECTIONS = 8;
const REJECTIONS_HEADER_BYTES = 9;

/** A node's replica of the state, with its deduplication table. */
export class MachineState<State, Command> {
  readonly #machine: Machine<State, Command>;
  readonly #application: Application<State, Command>;
  readonly #dryRun: DryRun<State, Command>;
  readonly #replayCheck: ReplayCheck<State, Command>;
  readonly versions: Versions;
  readonly rejections = new Rejections();
  #live: LiveState<State, Command>;
  #serials = new Serials();
  readonly #onApplied: (writer: number) => void;
  #last: Applied = { index: 0, timeMs: 0 };
  /** Whether a command has added a value that JSON does not keep, and that can still be in the state. */
  #mayHaveLoss = false;
  #tip: Tip<State, Command> | undefined;
  /** The state includes all entries up to this index, also those that are not commands. */
  appliedIndex = 0;
  /**
   * Defined while the state lacks a command that has passed at its leader, and fails here. Such a state must not be
   * stored, and the node must not lead: it needs another node's state, or other code.
   */
  gap: ServiceError | undefined;

  /** `onApplied` is called after each command that has a serial. */
  constructor(machine: Machine<State, Command>, onApplied: (writer: number) => void = () => {}) {
    this.#onApplied = onApplied;
    this.#machine = machine;
    this.#application = new Application(machine);
    this.#dryRun = new DryRun(this.#application);
    this.#replayCheck = new ReplayCheck(this.#application);
    this.versions = new Versions(machine.version, machine.oldestVersion);
    this.#live = new LiveState(this.#application, this.#application.initial());
  }

  get state(): State {
    return this.#live.shown;
  }

  /** The state to which a write resolves. */
  get result(): State {
    return this.#live.result;
  }

  /** What the machine's `save` gives, without the tables of a snapshot. */
  get saved(): SavedState {
    return this.#live.save();
  }

  /** The length of the state when it was last saved or loaded. */
  get savedLength(): number {
    return this.#live.savedLength;
  }

  get isMutable(): boolean {
    return this.#application.isMutable;
  }

  get skipsReplay(): boolean {
    return this.#machine.skipReplay === true;
  }

  /** A hash of all writers' last serials. It does not depend on `apply`. */
  get serialsHash(): number {
    return hashSaved(this.#serials.save());
  }

  /** Makes the dry run refuse a command that would give another result on another node, or after a restart. */
  expectReplays(): void {
    this.#dryRun.isReplayed = true;
  }

  /** Makes the dry run leave exceptions to another node that leads. A new version must not take effect by a failure. */
  set isFollowing(isFollowing: boolean) {
    this.#dryRun.isFollowing = isFollowing && this.versions.current === this.versions.own;
  }

  /** Returns the serial of this writer's last applied command, or 0. */
  lastSerial(writer: number): number {
    return this.#serials.last(writer);
  }

  /**
   * Encodes a command after a dry run. `earlier` are the writer's commands that are not applied yet, and `written` is
   * the version of the application that created the command.
   */
  encode(command: Command, earlier: Unapplied, written = this.versions.own): Encoded {
    const json = commandToJson(command);
    const { needsVersion } = this.#machine;
    const { own, current } = this.versions;
    const needs =
      needsVersion === undefined
        ? 0
        : versionUpTo(own, needsVersion(JSON.parse(json) as Command), "the result of `needsVersion`");
    const version = needsVersion === undefined ? Math.min(written, own) : Math.max(current, needs);
    const bytes = encodeCommand(version, json, !this.isMutable);
    const encoded = { bytes, needs: needs > current ? needs : 0 };
    this.#dryRun.check(this.#live, this.#last, encoded, earlier);
    return encoded;
  }

  /** Returns the leader's verdict on a command. The state must be frozen. */
  judge({ isFirst, earlier, proposed }: Proposal): Verdict | undefined {
    if (this.gap !== undefined) return undefined;
    if (isFirst || this.#tip === undefined || this.#tip.index <= this.appliedIndex)
      this.#tip = new Tip(
        this.#application,
        this.versions.own,
        this.#live.value,
        this.#serials,
        !this.#dryRun.isReplayed,
      );
    for (const item of earlier) if (item.index > this.appliedIndex) this.#tip.advance(item, true);
    return proposed && this.#tip.advance(proposed, false);
  }

  /** Applies a committed command. `isUnrecorded`: a voter has found it in its store, after the stored state. */
  apply(item: Apply, isUnrecorded = false): void {
    const { index, timeMs, agreed, command: bytes } = item;
    const decoded = decodeCommand<Command>(bytes);
    const { tag } = decoded;
    if (tag !== undefined && !follows(this.#serials.last(tag[0]), tag)) return;
    const context = { index, timeMs, version: this.versions.ofCommand(index, decoded.version, agreed) };
    this.#last = { index, timeMs };
    this.#dryRun.onCommitted(bytes, context);
    this.#live.restore();
    if (decoded.verdict === "rejected") {
      this.#reject(index, decoded, this.#findRejection(decoded.command, context));
    } else {
      this.#replayCheck.record(this.#live, bytes, context);
      this.#run(item, decoded, context, isUnrecorded);
    }
    if (tag === undefined) return;
    this.#serials.record(tag);
    this.#onApplied(tag[0]);
  }

  /** Returns what to tell the writer of a command that the leader has rejected. The log does not have the exception. */
  #findRejection(command: Command, context: Context): unknown {
    try {
      if (!this.isMutable) this.#application.apply(this.#live.value, command, context);
      return new Rejection(REJECTED_BY_LEADER);
    } catch (error) {
      return error;
    }
  }

  #reject(index: number, { tag }: Decoded<Command>, error: unknown): void {
    if (!isRejection(error)) this.#application.warn(FAILED_COMMAND, error);
    this.rejections.record(index, tag, rejectionMessage(error), isRejection(error) ? undefined : error);
  }

  #run(item: Apply, decoded: Decoded<Command>, context: Context, isUnrecorded: boolean): void {
    const { command, rejectsOnError, wasGuarded, verdict } = decoded;
    const [application, live] = [this.#application, this.#live];
    const { value: before, lastSaved } = live;
    try {
      live.set(this.#tip?.takeResult(item, before) ?? application.apply(before, command, context));
    } catch (error) {
      live.set(before);
      // Release 0.1.13 has stored its state after each exception, unless the power has failed: see `FAILED_REPLAY`.
      const hasPassedBefore = isUnrecorded && wasGuarded && !isRejection(error) && !this.#machine.rejectOnError;
      // After a gap, an exception says nothing about the command.
      if (verdict === "passed" || hasPassedBefore || this.gap !== undefined) {
        this.gap ??= applyError(context.index, command, error, verdict === "passed" ? CHANGED_APPLY : FAILED_REPLAY);
        return;
      }
      if (!rejectsCommand(error, rejectsOnError && !application.isMutable))
        throw applyError(context.index, command, error);
      this.#reject(context.index, decoded, error);
      // Undoing the change would alter the state that a replay of a stored log gives.
      if (application.isMutable && lastSaved !== undefined && live.differsFrom(lastSaved))
        application.warn(CHANGE_BEFORE_REJECTION, error);
    }
    const loss = application.findLoss(live.value, before);
    if (loss === undefined) return;
    this.#mayHaveLoss = true;
    application.report(jsonChanges(loss));
  }

  /** Returns why a snapshot would not restore the state. Only the log then has all the data. */
  findSnapshotDefect(): SnapshotDefect | undefined {
    const live = this.#live;
    const loss = this.#mayHaveLoss ? this.#application.findLoss(live.value) : undefined;
    this.#mayHaveLoss = loss !== undefined;
    const defect = this.#machine.load === undefined && live.canBeSaved ? undefined : live.findDefect();
    return loss === undefined || defect?.isFatal ? defect : jsonChanges(loss);
  }

  /** Like {@link findSnapshotDefect}, but finds only that `save` or `load` throws. */
  findFatalDefect(): SnapshotDefect | undefined {
    const live = this.#live;
    if (this.#machine.load === undefined && live.canBeSaved) return undefined;
    const result = this.#application.roundTrip(() => live.save());
    return "copy" in result ? undefined : result;
  }

  /** Returns whether `load` has changed the state that it has just loaded. */
  wasConvertedFrom(saved: SavedState): boolean {
    return this.#machine.load !== undefined && !this.#live.savesAs(saved);
  }

  /** Returns whether a second run of `load` gives another state than it has just loaded, as with random IDs. */
  loadsDifferently(original: VersionedState, readBackup: () => VersionedState | undefined): boolean {
    try {
      return !this.#live.savesAs(this.#application.save(this.#convert(original, readBackup)));
    } catch {
      return false; // There is nothing to compare.
    }
  }

  #convert({ saved, version }: VersionedState, readBackup?: () => VersionedState | undefined): State {
    return this.#application.load(saved, version, version < this.versions.own ? readBackup?.() : undefined);
  }

  /** Returns a replica of the same machine that has applied nothing. */
  blank(): MachineState<State, Command> {
    return new MachineState(this.#machine);
  }

  /**
   * Returns the checksum of the state, if equal states have the same. That costs less if it is the `expected` one. Until
   * a version takes effect there is none, because `load` may have converted the state on only some of the nodes.
   */
  checksum(expected?: number): number | undefined {
    if (this.versions.current !== this.versions.own) return undefined;
    return checksumOf(this.#application, () => this.#live.save(), expected, this.#machine.load !== undefined);
  }

  /** Replays the latest commands if writes have paused. Returns the problem, if a replay has ever differed. */
  checkReplay(nowMs: number): readonly string[] {
    return this.#replayCheck.step(this.#live, this.appliedIndex, nowMs);
  }

  /**
   * Encodes a snapshot. Rejections, if there are any, precede the state: their flag, four bytes 0xff, their length
   * and their table.
   */
  save(): Bytes {
    const [rejections, state] = [this.rejections.save(), this.#saveState()];
    if (rejections.length === 0) return state;
    const bytes = new Uint8Array(REJECTIONS_HEADER_BYTES + rejections.length + state.length);
    bytes.set([HAS_REJECTIONS, 0xff, 0xff, 0xff, 0xff]);
    new DataView(bytes.buffer).setUint32(5, rejections.length);
    bytes.set(rejections, REJECTIONS_HEADER_BYTES);
    bytes.set(state, REJECTIONS_HEADER_BYTES + rejections.length);
    return bytes;
  }

  /** Like {@link save}, for a caller that can do without the state. The dry run warns of a failure. */
  trySave(): Bytes | undefined {
    try {
      return this.save();
    } catch {
      return undefined;
    }
  }

  /** Encodes flags, the application's version, the current version (with `needsVersion`), any serials, and the state. */
  #saveState(): Bytes {
    const { needsVersion } = this.#machine;
    this.#dryRun.reset(); // Its copy can drift from the state.
    try {
      const saved = this.#live.save();
      const isBytes = typeof saved !== "string";
      const content = isBytes ? saved : new TextEncoder().encode(saved);
      const hasCurrent = needsVersion !== undefined;
      const start = hasCurrent ? 9 : 5;
      const serials = this.#serials.save();
      const bytes = new Uint8Array(start + serials.length + content.length);
      const header = new DataView(bytes.buffer);
      header.setUint8(
        0,
        (isBytes ? IS_BYTES : 0) | (hasCurrent ? HAS_CURRENT : 0) | (serials.length > 0 ? HAS_SERIALS : 0),
      );
      header.setUint32(1, this.versions.own);
      if (hasCurrent) header.setUint32(5, this.versions.current);
      bytes.set(serials, start);
      bytes.set(content, start + serials.length);
      return bytes;
    } catch (error) {
      throw new ServiceError("stopped", `the state cannot be saved: ${reason(error)}`, error);
    }
  }

  /** Replaces the state by one that {@link save} has written. Returns the state as it was saved. */
  load(bytes: Uint8Array, readBackup?: () => VersionedState | undefined): VersionedState {
    const header = new DataView(bytes.buffer, bytes.byteOffset);
    const stateAt = bytes[0] === HAS_REJECTIONS ? REJECTIONS_HEADER_BYTES + header.getUint32(5) : 0;
    this.rejections.load(bytes.subarray(REJECTIONS_HEADER_BYTES, stateAt));
    return this.#loadState(bytes.subarray(stateAt), readBackup);
  }

  #loadState(bytes: Uint8Array, readBackup?: () => VersionedState | undefined): VersionedState {
    const header = new DataView(bytes.buffer, bytes.byteOffset);
    const [flags, version] = [header.getUint8(0), header.getUint32(1)];
    const current = flags & HAS_CURRENT ? header.getUint32(5) : version;
    this.versions.check("the state", version, current);
    this.versions.current = current;
    const rest = bytes.subarray(flags & HAS_CURRENT ? 9 : 5);
    this.#serials = new Serials();
    const content = rest.subarray(flags & HAS_SERIALS ? this.#serials.load(rest) : 0);
    this.#dryRun.reset();
    this.#replayCheck.reset();
    this.#tip = this.gap = undefined;
    try {
      const saved = flags & IS_BYTES ? content : new TextDecoder().decode(content);
      const state = this.#convert({ saved, version }, readBackup);
      this.#live = new LiveState(this.#application, state, content.length);
      return { saved, version };
    } catch (error) {
      throw new ServiceError("stopped", `the saved state cannot be loaded: ${reason(error)}`, error);
    }
  }
}
