import { Cluster, type ServerState } from "raftbare/simulator";
import { type Outgoing, knownOutgoing, nextCommands, propose, clientLatency } from "./client.js";
import { type Moment, type Annotations, momentOf } from "./moment.js";
import { isEvent } from "./steps.js";
import { observe } from "./observer.js";
import type { Timeline } from "./timeline.js";
import { Trace } from "./trace.js";

/** A simulated cluster, its annotations, and the trace of its nodes. */
export class Run implements Timeline {
  readonly cluster: Cluster<Annotations>;
  readonly trace: Trace;
  /** Commands that the client has sent, and that have not yet become lines. */
  #sent: readonly Outgoing[] = [];

  /** Without arguments, a run without nodes. The cluster must be observed by {@link observe} with the same trace. */
  constructor(trace = new Trace(), cluster = new Cluster({ nodes: 0 }, observe(trace))) {
    this.cluster = cluster;
    this.trace = trace;
  }

  /** The shown moment. */
  get moment(): Moment {
    return momentOf(this.cluster.state, this.cluster.observed);
  }

  get history(): Cluster["history"] {
    return this.cluster.history;
  }

  get isAtEnd(): boolean {
    return this.cluster.state.lines === this.length;
  }

  get isOver(): boolean {
    return this.isAtEnd && this.cluster.state.broken.some(({ isFatal }) => isFatal);
  }

  get broken(): Cluster["broken"] {
    return this.cluster.broken;
  }

  get servers(): readonly ServerState[] {
    return this.cluster.state.world.servers;
  }

  get outgoing(): readonly Outgoing[] {
    const sentUntil = this.cluster.time + clientLatency(this.cluster.state);
    return [...knownOutgoing(this.cluster), ...this.#sent.filter(({ arrivesAt }) => arrivesAt <= sentUntil)];
  }

  get length(): number {
    return this.history.length;
  }

  get end(): number {
    return this.history.end;
  }

  get nextAt(): number | undefined {
    return this.cluster.nextAt;
  }

  isCut(from: number, to: number): boolean {
    return this.cluster.state.world.isCut(BigInt(from), BigInt(to));
  }

  isEvent(line: number): boolean {
    return isEvent(this.history.line(line));
  }

  /** Plays lines at the present time. To act in the past, fork first: the trace only grows. */
  act(lines: readonly string[]): void {
    if (!this.isAtEnd) throw new Error("the past is fixed; fork first");
    for (const line of lines) this.cluster.act(line);
  }

  /** Executes all pending actions of a node now. */
  drainActions(id: number): void {
    while (!this.isOver && this.cluster.state.outline.get(id)?.next !== undefined) this.act([`take ${id} 1`]);
  }

  /** The next `count` commands of the client. */
  nextCommands(count = 1): string[] {
    return nextCommands([...this.cluster.state.commands.values(), ...this.#sent.map(({ command }) => command)], count);
  }

  /** Proposes commands at a node now. */
  propose(node: number, commands: readonly string[]): void {
    propose(this.cluster, node, commands);
  }

  /** Lets the client send a command, which takes its time to arrive. */
  send(to: number, command: string): void {
    this.#sent = [...this.#sent, { to, command, arrivesAt: this.cluster.time + clientLatency(this.cluster.state) }];
  }

  /** Runs up to the arrival of the client's next command, if that is due until a time. Returns whether it is. */
  #deliverUntil(time: number): boolean {
    const [first, ...others] = this.#sent;
    if (first === undefined || first.arrivesAt > time) return false;
    this.#sent = others;
    this.cluster.runUntil(first.arrivesAt);
    const isUp = this.cluster.state.outline.get(first.to) !== undefined;
    if (isUp && this.isAtEnd) this.propose(first.to, [first.command]);
    return true;
  }

  step(): boolean {
    return this.#deliverUntil(this.nextAt ?? Infinity) || this.cluster.step() !== undefined;
  }

  runTo(wanted: number): void {
    while (this.#deliverUntil(wanted));
    this.cluster.runUntil(wanted);
  }

  seek(lines: number, time?: number): void {
    this.cluster.seekLine(lines, time);
  }

  seekTime(wanted: number): void {
    this.cluster.seek(wanted);
  }

  /** An independent run with the same past up to here. */
  fork(): Run {
    const trace = this.trace.fork(this.cluster.state.lines);
    return new Run(trace, this.cluster.fork(observe(trace)));
  }

  /** A copy for looking ahead. Unlike a fork, it keeps the known future up to a time, and omits the trace of the past. */
  preview(until: number): Run {
    const { history } = this;
    const { lines, now } = this.cluster.state;
    const trace = new Trace();
    const copy = new Run(trace, this.cluster.fork(observe(trace)));
    const end = history.countUntil(until);
    for (let line = lines; line < end; line += 1) copy.cluster.act(history.line(line), history.at(line));
    copy.seek(lines, now);
    copy.#sent = this.#sent;
    return copy;
  }

  /** Frees the memory. */
  free(): void {
    this.cluster.free();
  }
}
