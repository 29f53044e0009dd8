import { notAnInstance, u64 } from "./check.js";
import { type ClusterConfig, checkConfig } from "./config.js";
import { type LogEntries, checkEntries } from "./entries.js";
import type { LogPosition } from "./position.js";
import { show } from "./show.js";

/**
 * The log of a node: the position of its snapshot, and the entries after it (§5.3, §7).
 *
 * A node needs it after a restart, together with its term and vote.
 *
 * To compare two logs, compare `String(log)`. The fields are private, so a test's deep equality sees no difference.
 *
 * ```ts
 * import { ClusterConfig, Log, LogEntries, LogPosition } from "raftbare";
 *
 * const log = new Log(new ClusterConfig(), new LogEntries(LogPosition.ZERO)); // an empty log
 * ```
 */
export class Log {
  readonly #snapshotConfig: ClusterConfig;
  readonly #entries: LogEntries;

  /**
   * Makes a log of `entries` that follow a snapshot whose configuration is `snapshotConfig`. The snapshot's position
   * is `entries.prevPosition`. The log does not copy `entries`, so it changes with them.
   *
   * ```ts
   * const log = new Log(snapshot.config, storedEntries);
   * ```
   */
  constructor(snapshotConfig: ClusterConfig, entries: LogEntries) {
    this.#snapshotConfig = checkConfig(snapshotConfig, "snapshotConfig");
    this.#entries = checkEntries(entries, "entries");
  }

  /** The entries after the snapshot. */
  get entries(): LogEntries {
    return this.#entries;
  }

  /** The position of the last entry; that of the snapshot if there is no entry after it. */
  get lastPosition(): LogPosition {
    return this.#entries.lastPosition;
  }

  /** The position of the last entry that the snapshot includes; `LogPosition.ZERO` without one. */
  get snapshotPosition(): LogPosition {
    return this.#entries.prevPosition;
  }

  /** The configuration at the position of the snapshot. */
  get snapshotConfig(): ClusterConfig {
    return this.#snapshotConfig;
  }

  /** The configuration in force: the last one in the log, committed or not (§6). */
  get latestConfig(): ClusterConfig {
    return this.#configAt(this.lastPosition.index);
  }

  /**
   * The position at an index and the configuration in force there; `undefined` outside the log. A snapshot of the
   * state at that index is stored with these two.
   *
   * ```ts
   * const at = node.log.getPositionAndConfig(applied);
   * if (at !== undefined) {
   *   store({ state, ...at });
   *   node.handleSnapshotInstalled(at.position, at.config);
   * }
   * ```
   */
  getPositionAndConfig(index: bigint): { position: LogPosition; config: ClusterConfig } | undefined {
    const term = this.#entries.getTerm(u64(index, "index"));
    return term === undefined ? undefined : { position: { term, index }, config: this.#configAt(index) };
  }

  /** The log in the notation: `snapshot {} log 0/0[config({1,2}) term(1)]`. */
  toString(): string {
    return `snapshot ${this.#snapshotConfig} log ${this.#entries}`;
  }

  /** The log in the notation, for `JSON.stringify`. */
  toJSON(): string {
    return this.toString();
  }

  static {
    show(Log.prototype, "Log", String);
  }

  #configAt(index: bigint): ClusterConfig {
    let at = this.#entries.prevPosition.index;
    let config = this.#snapshotConfig;
    for (const item of this.#entries.items()) {
      at += item.type === "commands" ? item.count : 1n;
      if (at > index) break;
      if (item.type === "clusterConfig") config = item.config;
    }
    return config;
  }
}

/** Validates a log that a user has passed. */
export function checkLog(value: unknown, name: string): Log {
  if (!(value instanceof Log)) throw notAnInstance(value, name, "a Log", "encodeConfig and encodeEntries");
  return value;
}
