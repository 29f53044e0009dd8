// The code that an application supplies, and the checks of its results.
import { describe, isBytes } from "../../check.js";
import { warnOfUnknown } from "../../warn.js";
import { reason } from "../base/error.js";
import { InvalidValue, checkJson, copyJson, findLoss, freezeJson } from "../base/json.js";
import { type Extent, measure } from "../base/limits.js";
import { type SnapshotDefect, loadFails, saveFails } from "./snapshot-defect.js";
import { checkVersions } from "./versions.js";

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
 * node, and can run again after a restart. A follower whose state differs takes the leader's, and reports that in
 * `status.problems`. A member whose replay would change its recorded state keeps that state, or does not start.
 *
 * A standalone service, which has a `name` but no transport and no other members, stores a state of up to 128 kB before
 * `write` resolves or rejects. New code then continues from that state. Other nodes replay commands after a restart.
 * The guide "Browsers" lists all cases under "When commands are replayed".
 *
 * Commands and the state are stored as JSON, so use plain objects, arrays, strings, numbers and booleans. For a state of
 * another kind, add `save` and `load`.
 *
 * `write` tries its command in a dry run. With a state below 64 kB, a cluster refuses a command whose result depends on
 * the clock or on chance. When writes pause, such a node also replays its latest commands, and reports a different result.
 * The dry run's further checks skip a command while earlier ones are in flight. For one synchronous call of `apply`, they set
 * back the global `Date` and `Temporal.Now`. They can miss a date that comes from `Intl`.
 *
 * Engines round `**`, `Math.sin` and the like differently. Members tolerate that, unless `apply` magnifies the
 * difference, as with `Math.floor`. Calculate such a value before you call `write`.
 */
export interface Machine<State, Command, Saved = unknown> {
  /**
   * The state before the first command. A standalone service stores it as soon as its {@link version} is in effect:
   * version 1 at the first start. A stored state gets no new fields from here, so add them in {@link load}.
   */
  readonly initial: State;
  /**
   * Returns the state after a command. Only a machine with {@link save} may mutate the old state. If nothing changes,
   * return the old state: then no listener is notified.
   *
   * To reject the command, throw a {@link Rejection} before you change anything. Any other exception counts as a bug:
   * if the dry run has one, `write` refuses the command, unless it can leave the decision to a leader on another node.
   *
   * The leader runs each command first, and stores with it whether `apply` has thrown. That decision is final: a
   * rejected command is never applied, and code that throws at an accepted command takes the leader's state, or stops
   * and keeps its data. A follower that gets no state within ten seconds, as from a leader of another version, stops too.
   *
   * With {@link save}, the state can be half changed, so the leader decides nothing. Each node runs each command, also
   * in a replay, and any exception but a {@link Rejection} stops it until you correct `apply`. So keep each `Rejection`
   * for the commands of older versions.
   */
  readonly apply: (state: State, command: Command, context: Context) => State;
  /**
   * With `true`, `write` sends a command even if `apply` throws in the dry run, and the leader decides. Set it if your
   * `apply` rejects commands with other exceptions than a {@link Rejection}: the dry run can have a stale state or time.
   * A version number counts as `true`. The option has no effect with {@link save}.
   */
  readonly rejectOnError?: boolean | number;
  /**
   * The version of this application, from 1. Increase it when `apply` treats a command differently, or when the shape
   * of the state changes.
   *
   * `apply` gets the version of each command. It must judge an old command by the rules of that version, but always
   * gets and returns the state in its newest shape. Without {@link needsVersion}, a node stops at the first command of a
   * newer version, so you can roll back until that command.
   *
   * Redeploy an older version only for a standalone service, and only until the new version has taken effect. That
   * happens at the first write with the new code, even a rejected one. With {@link needsVersion}, or if {@link load}
   * creates random IDs or dates, it can happen at the start. Otherwise, deploy the old code under a higher version.
   *
   * Without a new version, tabs whose `apply` has different source log a warning, and each applies its own writes. An
   * old tab still applies a new tab's command if:
   *
   * - the user leaves the new tab first, or the new tab hangs for a second or more;
   * - you have changed only a function that `apply` calls;
   * - `status.problems` reports that the state cannot be saved whole. The tab that started last then applies all
   *   commands.
   */
  readonly version?: number;
  /**
   * Returns the version that has introduced a command: 1 for the first commands.
   *
   * With this function, upgrades are rolling: the cluster finalizes a new version only when all nodes run it. Until
   * then, `apply` gets the old version, old nodes keep working, and `write` rejects commands that need the new version.
   * Keep this function in all later versions.
   *
   * You can add this function to a deployed application. Until all nodes have it, new nodes write in the highest
   * version in the data. With it, a node that is older than its data votes and stores, but rejects calls and does not
   * compact its log. Without it, that node stops, or does not start.
   *
   * Members of a cluster can take a snapshot after 1,000 commands, so an old node that falls far behind can be
   * outdated before the new version is finalized.
   */
  readonly needsVersion?: (command: Command) => number;
  /**
   * The oldest version that `apply` and `load` still support; default 1. It requires {@link needsVersion}.
   *
   * Increase it when you delete the code for old versions: a node refuses data that needs that code. Nodes take a
   * snapshot as soon as a version is finalized, and need no older version after that.
   *
   * Wait until all nodes have shown this version in `status.version`.
   */
  readonly oldestVersion?: number;
  /**
   * With `true`, a member starts from the state that it has last recorded, without a replay. Set it for one start if
   * `Service.start` refuses code that you want to keep. After a crash, the newest commands can be missing from that
   * state, and then get the new rules. New members get that state too, once this {@link version} has taken effect.
   *
   * A member records its state within 0.3 seconds of a write, or 10 seconds for each megabyte. A replay may differ from
   * that record in new fields, in conversions by {@link load}, and in the digits of a fraction after the ninth. After
   * any other difference, a learner continues from its record. So does the only voter, if no command follows the
   * record, it has taken a write since its last kill, the shape is the same, and `load` converts nothing. Any other voter
   * refuses to start. If the record is the wrong state, delete it, as the error explains.
   *
   * This check, and a follower's comparison with the leader, miss:
   *
   * - other values for the commands after the last record, if the member was killed. With {@link save}, that includes
   *   a new {@link Rejection};
   * - a new rule that only adds keys to an object, because they look like new fields;
   * - for a while, a difference in a state above 64 kB, which is compared every 10 seconds for each megabyte;
   * - any replay of a state above 32 MB, which gets no record;
   * - other values at members of two versions.
   */
  readonly skipReplay?: boolean;
  /**
   * Returns the state as a `Uint8Array`, or as a JSON value. The result must depend on nothing but the state, because
   * nodes compare it. The order of an object's keys does not matter.
   *
   * The service also uses `save` and `load` to copy the state: for the dry run of a write, and for listeners if `apply`
   * has returned the old object. Above 64 kB, it can notify them of a command that has changed nothing, and `write`
   * resolves to the object that later commands mutate.
   *
   * Save the whole state: a field that is not to be saved belongs outside it. If the copy differs from the state, a
   * standalone service keeps its log for up to 1,000 commands. While `save` or `load` throws, it keeps its whole log. It
   * reports both in `status.problems`. Tabs share the state through these functions too, so it may then run in only one.
   * **It cannot see a private field or a closure that `save` omits.**
   */
  readonly save?: (state: State) => Saved;
  /**
   * Returns the state that `save` was given. `version` is the version of the application that saved it.
   *
   * Without `save`, it gets the state as JSON, and can convert the state of an earlier version. It must not change a
   * state of the current version: the service also calls it to make copies.
   *
   * A standalone service runs a conversion twice. If the results differ, as with random IDs, it stores the first result
   * at once. Otherwise it stores the converted state with the next write, or when {@link needsVersion} finalizes the
   * version. It keeps the original until the next conversion, and passes it as `backup` whenever `version` is an earlier
   * one. So a new version can repair a faulty conversion. That repair is itself a conversion, and replaces the backup.
   * Do not read the clock here, because both runs can see the same time: add dates with a command.
   *
   * In a cluster, `load` must be deterministic. There is no backup, and each node converts at a different log index. So
   * give new fields their initial values, and leave them unchanged until their version is finalized.
   */
  readonly load?: (saved: Saved, version: number, backup?: Backup) => State;
}

/** The arguments with which {@link Machine.load} has last converted the stored state. */
export interface Backup {
  /** The state before that conversion, as it was saved. */
  readonly saved: unknown;
  /** The version of the application that saved it. */
  readonly version: number;
}

/** A saved state: JSON text, or bytes. It shares no memory with any state. */
export type SavedState = string | Uint8Array;

/** A saved state, and the version of the application that saved it. */
export interface VersionedState {
  readonly saved: SavedState;
  readonly version: number;
}

/** Returns a saved state as `load` gets it. */
export function parseSaved(saved: SavedState): unknown {
  return typeof saved === "string" ? JSON.parse(saved) : saved.slice();
}

/** The result of {@link checkMachine}. Tabs compare `apply` by identity and source, so it is not bound to `owner`. */
type CheckedMachine<State, Command> = Machine<State, Command> & { readonly owner?: object };

export const ADVICE = "use plain objects, arrays, strings, numbers and booleans";
const SAVE_ADVICE = `${ADVICE}, or give the machine \`save\` and \`load\``;

let isApplying = false;

/** Throws inside `apply`, which runs on every node and again after a restart, and so must have no side effects. */
export function checkNotApplying(): void {
  if (isApplying) throw new Error("`apply` must not use a service: the new state may only follow from its arguments");
}

/** Calls the functions of a machine, and checks their results. It holds no state. */
export class Application<State, Command> {
  readonly #machine: CheckedMachine<State, Command>;
  readonly #warned = new Set<string>();
  /** Whether `apply` can change its argument. Otherwise, all states are frozen JSON. */
  readonly isMutable: boolean;
  /** Whether the dry run leaves each exception to the leader. */
  readonly sendsErrors: boolean;

  constructor(machine: CheckedMachine<State, Command>) {
    this.#machine = machine;
    this.isMutable = machine.save !== undefined;
    this.sendsErrors = !this.isMutable && Boolean(machine.rejectOnError);
  }

  /** Returns a first state that no other node of this realm can change. */
  initial(): State {
    const initial = this.#check(this.#machine.initial, "`initial`");
    return this.isMutable ? (this.tryCopy(() => this.save(initial)) ?? initial) : initial;
  }

  apply(state: State, command: Command, context: Context): State {
    const { apply, owner = this.#machine } = this.#machine;
    const wasApplying = isApplying;
    isApplying = true;
    try {
      return this.#check(apply.call(owner, state, command, context), "the new state", "apply", state);
    } finally {
      isApplying = wasApplying;
    }
  }

  #check(state: State, name: string, source = "apply", previous?: State): State {
    if (state === undefined) throw new InvalidValue(`${name} is undefined: \`${source}\` must return the state`);
    if (state instanceof Promise) throw new InvalidValue(`${name} is a promise: \`${source}\` must not be async`);
    return this.isMutable ? state : freezeJson(state, name, SAVE_ADVICE, previous);
  }

  /** Returns the error for a part of a state that a snapshot would change. Skips the parts of `previous`. */
  findLoss(state: State, previous?: State): unknown {
    return this.isMutable ? undefined : findLoss(state, "the new state", SAVE_ADVICE, previous);
  }

  save(state: State): SavedState {
    const { save } = this.#machine;
    if (save === undefined) return JSON.stringify(state);
    const saved = save(state);
    if (isBytes(saved)) return new Uint8Array(saved);
    const loss = findLoss(saved, "the saved state", ADVICE);
    if (loss !== undefined) {
      checkJson(saved, "the saved state", ADVICE);
      this.warn("a snapshot changes the state", loss);
    }
    return JSON.stringify(saved);
  }

  /** Measures what a snapshot would store of a state. */
  extentOf(state: State): Extent {
    const saved = this.#machine.save?.(state) ?? state;
    return isBytes(saved) ? { depth: 0, length: saved.length } : measure(saved, !this.isMutable);
  }

  load(saved: SavedState, version = this.#machine.version ?? 1, backup?: VersionedState): State {
    const { load = (value) => value as State } = this.#machine;
    const state = load(parseSaved(saved), version, backup && { ...backup, saved: parseSaved(backup.saved) });
    return this.#check(state, "the loaded state", "load");
  }

  /** Loads the result of `save`. A failure only warns: the node can run without snapshots. */
  roundTrip(save: () => SavedState): { readonly copy: State } | SnapshotDefect {
    let saved: SavedState | undefined;
    try {
      saved = save();
      return { copy: this.load(saved) };
    } catch (error) {
      return this.report(saved === undefined ? saveFails(error) : loadFails(error));
    }
  }

  /** Returns the copy of {@link roundTrip}, if there is one. */
  tryCopy(save: () => SavedState): State | undefined {
    const result = this.roundTrip(save);
    return "copy" in result ? result.copy : undefined;
  }

  /** Warns of a defect, and returns it. */
  report(defect: SnapshotDefect): SnapshotDefect {
    this.warn(defect.problem, defect.cause);
    return defect;
  }

  /** Logs each kind of problem once. */
  warn(problem: string, error: unknown): void {
    if (!this.#warned.has(problem)) console.warn(`raftbare: ${problem}: ${reason(error)}`);
    this.#warned.add(problem);
  }
}

// A record, so that the compiler finds an option that is missing here.
const OPTIONS: Record<keyof Machine<unknown, unknown>, true> = {
  initial: true,
  apply: true,
  rejectOnError: true,
  version: true,
  needsVersion: true,
  oldestVersion: true,
  skipReplay: true,
  save: true,
  load: true,
};

/** Checks a machine. Returns a copy, so that the caller's `initial` is not frozen. */
export function checkMachine(machine: Record<string, unknown>): CheckedMachine<unknown, unknown> {
  if (!("initial" in machine))
    throw new TypeError("machine.initial is missing: it is the state before the first command");
  const { apply, save, load, version, needsVersion, oldestVersion, rejectOnError } = machine;
  if (typeof apply !== "function") {
    throw new TypeError(`machine.apply must be a function (state, command) => state, got ${describe(apply)}`);
  }
  const isComplete = typeof load === "function" && (save === undefined || typeof save === "function");
  if (!isComplete && (save !== undefined || load !== undefined))
    throw new TypeError("machine.save and machine.load must be functions, and `save` needs `load`");
  // Any other property can be a mistake, unless the functions read it.
  const usesThis =
    Object.getPrototypeOf(machine) !== Object.prototype || /\bthis\b/.test(`${[apply, save, load, needsVersion]}`);
  if (!usesThis) warnOfUnknown("a machine", machine, Object.keys(OPTIONS));
  checkVersions(machine);
  if (rejectOnError && save !== undefined)
    console.warn("raftbare: `rejectOnError` has no effect with `save`: an exception in `apply` stops every node");
  const bound = (method: unknown): unknown => (typeof method === "function" ? method.bind(machine) : undefined);
  return {
    owner: machine,
    initial: save === undefined ? copyJson(machine.initial, "`initial`", SAVE_ADVICE) : machine.initial,
    apply,
    save: bound(save),
    load: bound(load),
    needsVersion: bound(needsVersion),
    version,
    oldestVersion,
    rejectOnError,
    skipReplay: machine.skipReplay,
  } as CheckedMachine<unknown, unknown>;
}
