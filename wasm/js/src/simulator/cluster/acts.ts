import { count, text } from "../../check.js";
import type { ClusterConfig } from "../../config.js";
import { Log } from "../../log.js";
import type { NodeOptions } from "../../options.js";
import { LogPosition, formatPosition } from "../../position.js";
import { directiveLine } from "./directive.js";
import { address } from "./message.js";
import { optionsLine } from "./node-options.js";
import { type Settings, checkSettings, settingLines } from "./settings.js";
import type { ClusterState } from "./state.js";
import type { Step } from "./step.js";
import { warnOfUnknown } from "../../warn.js";

/** The highest number of nodes. */
export const MOST_NODES = 9;

/** How far a node gets before its power is cut. By default no further. */
export interface CrashPoint {
  /** Number of pending actions that it executes. */
  readonly actions?: number | undefined;
  /** With asynchronous storage: number of pending writes that its disk makes. */
  readonly writes?: number | undefined;
  /** Number of entries of the next append that are stored. */
  readonly entries?: number | undefined;
}

/** Everything that you can do to a cluster. An act that is impossible throws a `RangeError`, and changes nothing. */
export abstract class Acts {
  /** The full current state, from which {@link Cluster.snapshot} is derived, with `bigint`s and complete logs. */
  abstract get state(): Readonly<ClusterState>;

  /**
   * Plays a line of a scenario, for example `crash 1,2`. `tests/sim/src/script.rs` in the repository has a list. All
   * other acts are such lines. Returns `undefined` if nothing more happens, as a guarantee was violated.
   *
   * `time` is for the lines of a saved run, which contain everything that happens until then. By default it is now.
   */
  abstract act(line: string, time?: number): Step | undefined;

  /**
   * The leader or, if several nodes believe that they lead, the leader with the highest term. `undefined` if there is
   * none.
   */
  get leader(): number | undefined {
    const leaders = [...this.state.outline].filter(([, node]) => node?.role === "leader");
    return leaders.sort(([, one], [, other]) => Number(other!.currentTerm - one!.currentTerm))[0]?.[0];
  }

  /**
   * Proposes a command, at the leader if you name no node. Its text is then in the logs of the snapshots. Returns the
   * index of its entry, or `undefined` if the node is not the leader.
   */
  propose(command = "", node = this.leader): number | undefined {
    const encoded = encodeURIComponent(text(command, "command"));
    if (node === undefined) return undefined;
    const position = this.#propose(`propose ${id(node)}`);
    if (position === undefined) return undefined;
    if (encoded !== "") this.act(directiveLine("command", formatPosition(position), encoded));
    return Number(position.index);
  }

  /** Proposes another configuration. Returns its index, or `undefined` if the node refuses. */
  proposeConfig(node: number, config: ClusterConfig): number | undefined {
    const position = this.#propose(`config ${id(node)} ${config}`);
    return position && Number(position.index);
  }

  #propose(line: string): LogPosition | undefined {
    const response = this.act(line)?.played.details.find((event) => event.type === "answered");
    const position = response?.type === "answered" ? response.positions[0] : undefined;
    return position === undefined || LogPosition.isInvalid(position) ? undefined : position;
  }

  /** Starts a new node that is in no cluster yet. */
  start(node: number): void {
    this.act(`start ${newId(node)}`);
  }

  /** Starts a new witness, which stores only its term, its vote and one position. Add it with {@link proposeConfig}. */
  startWitness(node: number): void {
    this.act(`witness ${newId(node)}`);
  }

  /** Cuts the power of a node, which loses what it has not stored. With a `point`, it first gets that far. */
  crash(node: number, point: CrashPoint = {}): void {
    const { actions = 0, writes = 0, entries } = point;
    warnOfUnknown("crash", point, ["actions", "writes", "entries"]);
    const crash = entries === undefined ? `crash ${id(node)}` : `tear ${id(node)} ${count(entries, "entries")}`;
    for (let left = count(actions, "actions"); left > 0; left -= 1) this.act(`take ${node} 1`);
    if (count(writes, "writes") > 0) this.act(`write ${node} ${writes}`);
    this.act(crash);
  }

  /** Restarts a node from its disk, which can have lost the last entries of the log. */
  restart(node: number, lostEntries = 0): void {
    const server = count(lostEntries, "lostEntries") > 0 ? this.state.world.server(BigInt(id(node))) : undefined;
    if (server === undefined) return void this.act(`restart ${id(node)}`);
    const { currentTerm, votedFor, log } = server.disk;
    const { entries } = log;
    entries.truncate(Math.max(0, entries.length - lostEntries));
    this.act(`restart ${node} t${currentTerm} vote ${votedFor ?? "-"} ${new Log(log.snapshotConfig, entries)}`);
  }

  /** Fires the timer of a node now. */
  fireTimer(node: number): void {
    this.act(`timeout ${id(node)}`);
  }

  /** Lets a node replace the applied part of its log by a snapshot. */
  compactLog(node: number): void {
    this.act(`snapshot ${id(node)}`);
  }

  /** Starts a leadership transfer. */
  transfer(node: number, target: number): void {
    this.act(`transfer ${id(node)} ${id(target)}`);
  }

  /** Cuts a link in one direction. Messages that are sent over it from now on are lost. */
  cut(from: number, to: number): void {
    this.act(`cut ${id(from)}->${id(to)}`);
  }

  /** Restores a link in one direction, or all links. */
  mend(from?: number, to?: number): void {
    this.act(from === undefined || to === undefined ? "mend" : `mend ${id(from)}->${id(to)}`);
  }

  /** Cuts all links between these groups, and restores all others. A node in no group is alone. */
  partition(...groups: readonly (readonly number[])[]): void {
    for (const line of partitionLines([...this.state.outline.keys()], groups)) this.act(line);
  }

  /** Loses a message. Its number is the `id` in the snapshot. */
  lose(message: number): void {
    this.act(`lose ${this.#address(message)}`);
  }

  /** Lets a message arrive at once. */
  deliver(message: number): void {
    this.act(`deliver ${this.#address(message)}`);
  }

  /** Delays a message. Others can overtake it. */
  delay(message: number, byUs: number): void {
    const where = this.#address(message);
    const left = Math.max(0, this.state.flights.get(message)!.arrivesAt - this.state.now);
    this.act(directiveLine("arrive", where, left + count(byUs, "byUs")));
  }

  /** Puts a copy of a message in flight. */
  duplicate(message: number): void {
    this.act(`duplicate ${this.#address(message)}`);
  }

  /** Stops a message on its way, until you release it. */
  hold(message: number): void {
    this.act(`hold ${this.#address(message)}`);
  }

  /** Lets a held message continue. */
  release(message: number): void {
    this.act(`release ${this.#address(message)}`);
  }

  #address(message: number): string {
    const flight = this.state.flights.get(message);
    if (flight === undefined) throw new RangeError(`there is no message ${message} in flight`);
    return address(this.state.flights.values(), flight);
  }

  /** Freezes the disk of a node: it finishes no write until you call this with `false`. */
  freezeDisk(node: number, isFrozen = true): void {
    this.act(directiveLine(isFrozen ? "stick" : "unstick", id(node)));
  }

  /** Changes latencies, timeouts and other settings from now on. */
  setSettings(settings: Partial<Settings>): void {
    for (const line of settingLines(checkSettings(settings))) this.act(line);
  }

  /** Sets the options of all nodes, or of one. Those that you leave out get their defaults. */
  setNodeOptions(options: NodeOptions, node?: number): void {
    this.act(optionsLine(node === undefined ? "*" : id(node), options));
  }
}

/** Validates a node ID that a user has passed. */
function id(value: number): number {
  return count(value, "node");
}

function newId(node: number): number {
  if (node > MOST_NODES) throw new RangeError(`node must be from 1 to ${MOST_NODES}, got ${node}`);
  return id(node);
}

/** The lines that put nodes into groups which cannot reach each other. */
function partitionLines(all: readonly number[], groups: readonly (readonly number[])[]): string[] {
  const groupOf = (id: number): number => {
    const at = groups.findIndex((group) => group.includes(id));
    return at < 0 ? -id : at;
  };
  const cuts = all.flatMap((from) => {
    const others = all.filter((to) => to !== from && groupOf(to) !== groupOf(from));
    return others.length > 0 ? [`cut ${from}->${others.join(",")}`] : [];
  });
  return ["mend", ...cuts];
}
