import { describe } from "../check.js";
import { type Rejection, ServiceError, isRejection, reason } from "./error.js";
import { applyAdvice, applyError, invalidCommand } from "./failures.js";
import { copyJson, freezeJson } from "./json.js";
import { Rejections } from "./rejections.js";
import { type CommandTag, Serials } from "./serials.js";
import { Versions, checkVersions, versionUpTo } from "./versions.js";

/** The context in which a command is applied. It is the same on every node. */
export interface Context {
  /** Index of the command in the log. */
  readonly index: number;
  /**
   * The cluster time in milliseconds. It never goes back, and stands still while all nodes are down. It is a duration, not
   * a date: use it for leases and timeouts.
   */
  readonly timeMs: number;
  /**
   * With {@link Machine.needsVersion}, the cluster's finalized version when the command entered the log. Otherwise, the
   * {@link Machine.version} of the application that wrote the command.
   */
  readonly version: number;
}

/**
 * A replicated state, and how commands change it.
 *
 * `apply` must be deterministic: it must use no clock, no random numbers and no outside variables. It runs on every
 * node, and again after a restart.
 *
 * Commands and the state are stored as JSON, so use plain objects, arrays, strings, numbers and booleans. For a state of
 * another kind, add `save` and `load`.
 */
export interface Machine<State, Command, Saved = unknown> {
  /** The state before the first command. */
  readonly initial: State;
  /**
   * Returns the state after a command, without mutating the old state. If nothing changes, return the old state: then
   * no listener is notified.
   *
   * To reject the command, throw a {@link Rejection}. Any other exception at a committed command stops every node, until
   * you correct `apply`.
   */
  readonly apply: (state: State, command: Command, context: Context) => State;
  /**
   * The version of this application, from 1. Increase it when `apply` treats a command differently, or when the shape
   * of the state changes.
   *
   * `apply` gets the version of each command, and must treat old commands as that version did. Without
   * {@link needsVersion}, a node stops at the first command of a newer version.
   */
  readonly version?: number;
  /**
   * Returns the version that has introduced a command: 1 for the first commands.
   *
   * With this function, upgrades are rolling: the cluster finalizes a new version only when all nodes run it. Until
   * then, `apply` gets the old version, old nodes keep working, and `write` rejects commands that need the new version.
   * Keep this function in all later versions.
   */
  readonly needsVersion?: (command: Command) => number;
  /**
   * The oldest version that `apply` and `load` still support; default 1. It requires {@link needsVersion}.
   *
   * Increase it when you delete the code for old versions: a node refuses data that needs that code. Nodes take a
   * snapshot as soon as a version is finalized, and need no older version after that.
   */
  readonly oldestVersion?: number;
  /** Returns the state as a `Uint8Array`, or as a JSON value. */
  readonly save?: (state: State) => Saved;
  /** Returns the state that `save` was given. `version` is the version of the application that saved it. */
  readonly load?: (saved: Saved, version: number) => State;
}

/** A command for the log. */
export interface Encoded {
  readonly bytes: Uint8Array;
  /** The version that the cluster must finalize first, or 0. */
  readonly needs: number;
}

/** Flags in the first byte of a saved state. */
const IS_BYTES = 1;
const HAS_CURRENT = 2;
const HAS_SERIALS = 4;
const HAS_REJECTIONS = 8;
const REJECTIONS_HEADER_BYTES = 9;

const ADVICE = "use plain objects, arrays, strings, numbers and booleans";
const SAVE_ADVICE = `${ADVICE}, or give the machine \`save\` and \`load\``;

let isApplying = false;

/** Throws inside `apply`, which runs on every node and again after a restart, and so must have no side effects. */
export function checkNotApplying(): void {
  if (isApplying) throw new Error("`apply` must not use a service: the new state may only follow from its arguments");
}

/** A node's replica of the state, with its deduplication table. */
export class MachineState<State, Command> {
  readonly #machine: Machine<State, Command>;
  readonly versions: Versions;
  readonly rejections = new Rejections();
  #state: State;
  #serials = new Serials();
  readonly #onApplied: (writer: number) => void;
  #last = { index: 0, timeMs: 0 };

  /** `onApplied` is called after each command that has a serial. */
  constructor(machine: Machine<State, Command>, onApplied: (writer: number) => void = () => {}) {
    this.#onApplied = onApplied;
    this.#machine = machine;
    this.versions = new Versions(machine.version, machine.oldestVersion);
    this.#state = this.#checkState(machine.initial, "`initial`");
  }

  get state(): State {
    return this.#state;
  }

  /** Returns the serial of this writer's last applied command, or 0. */
  lastSerial(writer: number): number {
    return this.#serials.last(writer);
  }

  /**
   * Encodes a command after a dry run, because a command that cannot be applied would stop every node. `written` is the
   * version of the application that created the command.
   */
  encode(command: Command, written = this.versions.own): Encoded {
    const list = JSON.stringify([copyJson(command, "the command", ADVICE)]);
    const [copy] = JSON.parse(list) as [Command];
    const { needsVersion } = this.#machine;
    const { own, current } = this.versions;
    const needs = needsVersion === undefined ? 0 : versionUpTo(own, needsVersion(copy), "the result of `needsVersion`");
    const version = needsVersion === undefined ? Math.min(written, own) : Math.max(current, needs);
    try {
      this.#run(copy, { ...this.#last, version });
    } catch (error) {
      // This state can be stale, and lacks the commands in flight. Only the command's place in the log decides.
      if (!isRejection(error)) throw invalidCommand(error, applyAdvice(error));
    }
    return { bytes: new TextEncoder().encode(`[${version},${list.slice(1)}`), needs: needs > current ? needs : 0 };
  }

  /** Applies a committed command. */
  apply(index: number, timeMs: number, agreed: number, bytes: Uint8Array): void {
    const [written, command, tag] = JSON.parse(new TextDecoder().decode(bytes)) as [number, Command, CommandTag?];
    if (tag !== undefined && !this.#serials.isNext(tag)) return;
    const version = this.versions.ofCommand(index, written, agreed);
    this.#last = { index, timeMs };
    try {
      this.#state = this.#run(command, { index, timeMs, version });
    } catch (error) {
      if (!isRejection(error)) throw applyError(index, command, error);
      this.rejections.record(index, tag, String((error as Rejection).message));
    }
    if (tag === undefined) return;
    this.#serials.record(tag);
    this.#onApplied(tag[0]);
  }

  #run(command: Command, context: Context): State {
    const { apply } = this.#machine;
    const wasApplying = isApplying;
    isApplying = true;
    try {
      return this.#checkState(apply(this.#state, command, context), "the new state");
    } finally {
      isApplying = wasApplying;
    }
  }

  /** Checks a new state. */
  #checkState(state: State, name: string): State {
    if (state === undefined) throw new TypeError(`${name} is undefined: \`apply\` must return the state`);
    if (state instanceof Promise) throw new TypeError(`${name} is a promise: \`apply\` must not be async`);
    return this.#machine.save === undefined ? freezeJson(state, name, SAVE_ADVICE) : state;
  }

  /**
   * Encodes a snapshot. Rejections, if there are any, precede the state: their flag, the highest version, their length
   * and their table. Releases up to 0.1.4 ignore unknown flags, but that version makes them stop as outdated.
   */
  save(): Uint8Array<ArrayBuffer> {
    const [rejections, state] = [this.rejections.save(), this.#saveState()];
    if (rejections.length === 0) return state;
    const bytes = new Uint8Array(REJECTIONS_HEADER_BYTES + rejections.length + state.length);
    bytes.set([HAS_REJECTIONS, 0xff, 0xff, 0xff, 0xff]);
    new DataView(bytes.buffer).setUint32(5, rejections.length);
    bytes.set(rejections, REJECTIONS_HEADER_BYTES);
    bytes.set(state, REJECTIONS_HEADER_BYTES + rejections.length);
    return bytes;
  }

  /** Encodes flags, the application's version, the current version (with `needsVersion`), any serials, and the state. */
  #saveState(): Uint8Array<ArrayBuffer> {
    const { save, needsVersion } = this.#machine;
    try {
      const saved = save === undefined ? this.#state : save(this.#state);
      const isBytes = saved instanceof Uint8Array;
      const content = isBytes
        ? saved
        : new TextEncoder().encode(JSON.stringify(freezeJson(saved, "the saved state", ADVICE)));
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

  /** Replaces the state by one that {@link save} has written. */
  load(bytes: Uint8Array): void {
    const header = new DataView(bytes.buffer, bytes.byteOffset);
    const stateAt = bytes[0] === HAS_REJECTIONS ? REJECTIONS_HEADER_BYTES + header.getUint32(5) : 0;
    this.rejections.load(bytes.subarray(REJECTIONS_HEADER_BYTES, stateAt));
    this.#loadState(bytes.subarray(stateAt));
  }

  #loadState(bytes: Uint8Array): void {
    const header = new DataView(bytes.buffer, bytes.byteOffset);
    const [flags, version] = [header.getUint8(0), header.getUint32(1)];
    const current = flags & HAS_CURRENT ? header.getUint32(5) : version;
    this.versions.check("the state", version, current);
    this.versions.current = current;
    const { load } = this.#machine;
    const rest = bytes.subarray(flags & HAS_CURRENT ? 9 : 5);
    this.#serials = new Serials();
    const content = rest.slice(flags & HAS_SERIALS ? this.#serials.load(rest) : 0);
    try {
      const saved: unknown = flags & IS_BYTES ? content : JSON.parse(new TextDecoder().decode(content));
      this.#state = this.#checkState(load === undefined ? (saved as State) : load(saved, version), "the loaded state");
    } catch (error) {
      throw new ServiceError("stopped", `the saved state cannot be loaded: ${reason(error)}`, error);
    }
  }
}

/** Checks a machine. Returns a copy, so that the caller's `initial` is not frozen. */
export function checkMachine(machine: Record<string, unknown>): Machine<unknown, unknown> {
  if (!("initial" in machine))
    throw new TypeError("machine.initial is missing: it is the state before the first command");
  const { apply, save, load, version, needsVersion, oldestVersion } = machine;
  if (typeof apply !== "function") {
    throw new TypeError(`machine.apply must be a function (state, command) => state, got ${describe(apply)}`);
  }
  if (typeof save !== typeof load || (save !== undefined && typeof save !== "function")) {
    throw new TypeError("machine.save and machine.load must be two functions, or both missing");
  }
  checkVersions(machine);
  const initial = save === undefined ? copyJson(machine.initial, "`initial`", SAVE_ADVICE) : machine.initial;
  return { initial, apply, save, load, version, needsVersion, oldestVersion } as Machine<unknown, unknown>;
}
