import { count, describe, text } from "../../check.js";
import { ClusterConfig } from "../../config.js";
import { Log } from "../../log.js";
import type { NodeOptions } from "../../options.js";
import { LogPosition, formatPosition } from "../../position.js";
import { got, id, newId } from "./arguments.js";
import { directiveLine } from "./directive.js";
import { rehearse } from "./line.js";
import { type Flight, address } from "./message.js";
import { finishWritesLines, optionsLine } from "./node-options.js";
import { joinSideLines, partitionLines } from "./partition.js";
import { type Settings, checkSettings, settingLines } from "./settings.js";
import type { ClusterState } from "./state.js";
import type { Step } from "./step.js";
import { warnOfUnknown, warnOnce } from "../../warn.js";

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

  /** @internal Notifies the listeners once, after all acts of `how`. */
  protected abstract asOneAct<R>(how: () => R): R;

  /** Plays these lines as one act. The caller ensures that at most the first can be refused, and only as a whole. */
  #actAll(lines: readonly string[]): void {
    this.asOneAct(() => lines.forEach((line) => this.act(line)));
  }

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
    return this.asOneAct(() => {
      if (node === undefined) return undefined;
      const position = this.#propose(`propose ${id(node)}`);
      if (position === undefined) return undefined;
      if (encoded !== "") this.act(directiveLine("command", formatPosition(position), encoded));
      return Number(position.index);
    });
  }

  /**
   * Lets the leader make a node a voter, by joint consensus. A new node is first {@link start | started}. Returns the
   * index of the configuration entry. Returns `undefined`, and changes nothing, while there is no leader, or while it is
   * changing the voters or transferring its leadership.
   */
  addMember(node: number): number | undefined {
    const member = BigInt(newId(node));
    return this.#changeMembers((config) => {
      if (config.voters.includes(member)) throw new RangeError(`node ${node} is a voter already`);
      if (!this.state.outline.has(node)) this.start(node);
      return config.toJointConsensus([member]);
    });
  }

  /**
   * Lets the leader remove a voter or a learner. Returns the same as {@link addMember}. The node keeps running, and may
   * never learn of its removal: {@link crash} it afterwards, as an operator would switch it off.
   */
  removeMember(node: number): number | undefined {
    const member = BigInt(id(node));
    return this.#changeMembers((config) => {
      const { voters, nonVoters } = config;
      if (!config.contains(member)) throw new RangeError(`node ${node} is not a member`);
      if (nonVoters.includes(member)) {
        return new ClusterConfig({ voters, nonVoters: nonVoters.filter((learner) => learner !== member) });
      }
      if (voters.length === 1) throw new RangeError(`node ${node} is the last voter: add another member first`);
      return config.toJointConsensus([], [member]);
    });
  }

  #changeMembers(change: (config: ClusterConfig) => ClusterConfig): number | undefined {
    return this.asOneAct(() => {
      const { leader } = this;
      if (leader === undefined) return undefined;
      const { log, transferTarget } = this.state.world.server(BigInt(leader))!.node!;
      if (log.latestConfig.isJointConsensus || transferTarget !== undefined) return undefined;
      return this.proposeConfig(leader, change(log.latestConfig));
    });
  }

  /**
   * Proposes another configuration, for learners or several changes at once. Its `voters` must be the current ones.
   * Returns its index, or `undefined` if the node refuses.
   */
  proposeConfig(node: number, config: ClusterConfig): number | undefined {
    if (!String(config).includes("{")) {
      const form = "new ClusterConfig({ voters: [1n, 2n], newVoters: [1n, 2n, 3n] })";
      throw new TypeError(
        `config must be like ${form}, got ${describe(config)}. Or call addMember(3) or removeMember(3)`,
      );
    }
    const position = this.#propose(`config ${id(node)} ${config}`);
    return position && Number(position.index);
  }

  #propose(line: string): LogPosition | undefined {
    const response = this.act(line)?.played.details.find((event) => event.type === "answered");
    const position = response?.type === "answered" ? response.positions[0] : undefined;
    return position === undefined || LogPosition.isInvalid(position) ? undefined : position;
  }

  /**
   * Starts a new node that is in no cluster yet, with the options that were last given to all nodes. During a partition,
   * it is on the leader's side or, without a leader, on the largest side.
   */
  start(node: number): void {
    const { commonOptions } = this.state;
    this.#actAll([
      `start ${newId(node)}`,
      ...(Object.keys(commonOptions).length > 0 ? [optionsLine(node, commonOptions)] : []),
      ...joinSideLines(this.state, node, this.leader),
    ]);
  }

  /** Starts a new witness, which stores only its term, its vote and one position. Add it with {@link addMember}. */
  startWitness(node: number): void {
    this.#actAll([`witness ${newId(node)}`, ...joinSideLines(this.state, node, this.leader)]);
  }

  /** Cuts the power of a node, which loses what it has not stored. With a `point`, it first gets that far. */
  crash(node: number, point: CrashPoint = {}): void {
    const { actions = 0, writes = 0, entries } = point;
    if (typeof point !== "object") warnOnce("crash", "takes one node, as in crash(1) or crash(1, { actions: 2 })");
    warnOfUnknown("crash", point, ["actions", "writes", "entries"]);
    const crash = entries === undefined ? `crash ${id(node)}` : `tear ${id(node)} ${count(entries, "entries")}`;
    const lines = Array.from({ length: count(actions, "actions") }, () => `take ${node} 1`);
    if (count(writes, "writes") > 0) lines.push(`write ${node} ${writes}`);
    lines.push(crash);
    rehearse(this.state, lines);
    this.#actAll(lines);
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
    if ((from === undefined) !== (to === undefined)) {
      warnOnce("mend", "restores all links unless it gets two nodes: write mend(1, 2) for one link, or mend() for all");
    }
    this.act(from === undefined || to === undefined ? "mend" : `mend ${id(from)}->${id(to)}`);
  }

  /** Cuts all links between these groups, and restores all others. A node in no group is alone. */
  partition(...groups: readonly (readonly number[])[]): void {
    this.#actAll(partitionLines([...this.state.outline.keys()], groups));
  }

  /** Loses a message. Its number is the `id` in the snapshot. */
  lose(message: number): void {
    this.#actOn(message, (where) => `lose ${where}`);
  }

  /** Lets a message arrive at once. */
  deliver(message: number): void {
    this.#actOn(message, (where) => `deliver ${where}`);
  }

  /** Delays a message. Others can overtake it. */
  delay(message: number, byUs: number): void {
    const { arrivesAt, heldAt = this.state.now } = this.#flight(message);
    const left = Math.max(0, arrivesAt - heldAt) + count(byUs, "byUs");
    this.#actOn(message, (where) => directiveLine("arrive", where, left));
  }

  /** Puts a copy of a message in flight. */
  duplicate(message: number): void {
    this.#actOn(message, (where) => `duplicate ${where}`);
  }

  /** Stops a message on its way, until you release, deliver or lose it. Does nothing if it is held already. */
  hold(message: number): void {
    this.#actAll(this.#flight(message).isHeld ? [] : [`hold ${this.#address(message)}`]);
  }

  /** Lets a held message continue from where it stopped. Does nothing if it is not held. */
  release(message: number): void {
    const { isHeld, heldAt = this.state.now } = this.#flight(message);
    const where = this.#address(message);
    this.asOneAct(() => {
      if (heldAt < this.state.now) this.act(directiveLine("resume", where));
      if (isHeld) this.act(`release ${where}`);
    });
  }

  /** Plays a line about a message. Such lines cannot address a held message, so it is released for that moment. */
  #actOn(message: number, lineFor: (address: string) => string): void {
    const { isHeld } = this.#flight(message);
    this.asOneAct(() => {
      if (isHeld) this.release(message);
      this.act(lineFor(this.#address(message)));
      if (isHeld && this.state.flights.has(message)) this.hold(message);
    });
  }

  #flight(message: number): Flight {
    if (typeof message !== "number") throw new RangeError(`message must be the number in its \`id\`, ${got(message)}`);
    const flight = this.state.flights.get(message);
    if (flight === undefined) throw new RangeError(`there is no message ${message} in flight`);
    return flight;
  }

  #address(message: number): string {
    return address(this.state.flights.values(), this.#flight(message));
  }

  /** Freezes the disk of a node: it finishes no write until you call this with `false`. */
  freezeDisk(node: number, isFrozen = true): void {
    if (typeof isFrozen !== "boolean") warnOnce("freezeDisk", "takes a boolean, as in freezeDisk(1, false)");
    this.act(directiveLine(isFrozen ? "stick" : "unstick", id(node)));
  }

  /** Changes latencies, timeouts and other settings from now on. */
  setSettings(settings: Partial<Settings>): void {
    this.#actAll(settingLines(checkSettings(settings)));
  }

  /**
   * Sets the options of all nodes, or of one. Those that you leave out get their defaults. A node that switches to
   * `asynchronousStorage` first finishes its pending writes, even on a frozen disk, and keeps that option until it restarts.
   */
  setNodeOptions(options: NodeOptions, node?: number): void {
    const line = optionsLine(node === undefined ? "*" : id(node), options);
    const targets = node === undefined ? [...this.state.outline.keys()] : [node];
    const switching = options.asynchronousStorage ? targets : [];
    this.#actAll([...switching.flatMap((target) => finishWritesLines(this.state, target)), line]);
  }
}
