import { Cluster, type ServerState } from "raftbare/simulator";
import { FIRST_VALUE, deliver, isNaming, propose, sendingLine } from "./client.js";
import { type Goal, type Mark, type Task, holds } from "./goal.js";
import { type Moment, type Annotations, type Outgoing, momentOf } from "./moment.js";
import { isEvent } from "./steps.js";
import { observe } from "./observer.js";
import type { Timeline } from "./timeline.js";
import { Trace } from "./trace.js";

/** A simulated cluster, its client, its annotations, and the trace of its nodes. */
export class Run implements Timeline {
  readonly cluster: Cluster<Annotations>;
  readonly trace: Trace;
  /** The goal of an exercise. Such a run cannot be rewound to before its start. */
  #task: Task | undefined;
  /** The time at which a script ends. Such a run gets no more lines: to act, fork it. */
  #closedAt: number | undefined;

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

  get first(): Mark {
    if (this.#task !== undefined) return this.#task.start;
    // The lines before the first node only choose the settings.
    return this.trace.length === 0 ? { lines: 0, time: 0 } : { lines: this.trace.line(0) + 1, time: this.trace.at(0) };
  }

  /** Whether the next line can be the user's, without a fork. */
  get isOpen(): boolean {
    return this.isAtEnd && this.#closedAt === undefined;
  }

  /** Whether the goal holds at the shown moment. */
  get isAtGoal(): boolean {
    return this.#task !== undefined && holds(this.#task, this.moment);
  }

  get length(): number {
    return this.history.length;
  }

  get end(): number {
    return this.#closedAt ?? this.history.end;
  }

  get nextAt(): number | undefined {
    if (this.isAtEnd && !this.isOpen) return undefined;
    const request = this.#arriving(this.cluster.nextAt ?? Infinity);
    return request === undefined ? this.cluster.nextAt : Math.max(request.arrivesAt, this.cluster.time);
  }

  isCut(from: number, to: number): boolean {
    return this.cluster.state.world.isCut(BigInt(from), BigInt(to));
  }

  isEvent(line: number): boolean {
    return isEvent(this.history.line(line));
  }

  /** Plays lines at the present time. To act in the past, fork first: the trace only grows. */
  act(lines: readonly string[]): void {
    if (!this.isOpen) throw new Error("the past is fixed; fork first");
    for (const line of lines) this.cluster.act(line);
  }

  /** Executes all pending actions of a node now. */
  drainActions(id: number): void {
    while (!this.isOver && this.cluster.state.outline.get(id)?.next !== undefined) this.act([`take ${id} 1`]);
  }

  /** The next `count` commands of the client. */
  nextCommands(count = 1): string[] {
    const first = (this.cluster.observed.highestValue ?? FIRST_VALUE - 1) + 1;
    return Array.from({ length: count }, (_, at) => `x = ${first + at}`);
  }

  /** Proposes commands at a node now. */
  propose(node: number, commands: readonly string[]): void {
    // The line could be taken for the arrival of a request that is due.
    for (let due = this.#arriving(this.cluster.time); due; due = this.#arriving(this.cluster.time))
      deliver(this.cluster, due);
    propose(this.cluster, node, commands);
  }

  /** Lets the client send commands, which take their time to arrive. */
  send(to: number, ...commands: string[]): void {
    this.act([sendingLine("propose", to, commands)]);
  }

  /** The client's oldest request, if it is due until a time. Known lines contain its arrival. */
  #arriving(until: number): Outgoing | undefined {
    const [oldest] = this.cluster.observed.outgoing;
    return oldest !== undefined && oldest.arrivesAt <= until && this.isOpen && !this.isOver ? oldest : undefined;
  }

  step(): boolean {
    if (this.nextAt === undefined) return false;
    // At the same time, the nodes come first.
    const request = this.#arriving((this.cluster.nextAt ?? Infinity) - 1);
    if (request === undefined) this.cluster.step();
    else deliver(this.cluster, request);
    while (this.#isInsideProposal(this.cluster.state.lines)) this.cluster.step();
    return true;
  }

  runTo(wanted: number): void {
    const time = Math.min(wanted, this.#closedAt ?? Infinity);
    if (!this.isAtEnd) this.cluster.runUntil(Math.min(time, this.history.end));
    for (let request = this.#arriving(time); request !== undefined; request = this.#arriving(time)) {
      this.cluster.runUntil(request.arrivesAt);
      deliver(this.cluster, request);
    }
    this.cluster.runUntil(time);
  }

  seek(lines: number, time = 0): void {
    const { first } = this;
    let wanted = Math.max(lines, first.lines);
    while (this.#isInsideProposal(wanted)) wanted += 1;
    this.cluster.seekLine(wanted, Math.max(time, first.time));
  }

  seekTime(wanted: number): void {
    const time = Math.max(wanted, this.first.time);
    this.cluster.seek(Math.min(time, this.history.end));
    this.runTo(time);
  }

  /** Whether the commands of the last line lack their texts after this many lines. */
  #isInsideProposal(lines: number): boolean {
    return lines < this.length && isNaming(this.history.line(lines));
  }

  /** Plays the further lines of a run that begins like this one. Does nothing if it begins otherwise. */
  continueAs({ history, cluster }: Run): void {
    const { length } = this;
    for (let line = 0; line < length; line += 1) if (history.line(line) !== this.history.line(line)) return;
    for (let line = length; line < history.length; line += 1) this.cluster.act(history.line(line), history.at(line));
    this.seek(this.length, cluster.time);
  }

  /** Ends the run at the present time, with all lines of that time. */
  close(): void {
    this.runTo(this.cluster.time);
    this.#closedAt = this.cluster.time;
  }

  /** An independent run with the same past up to here, and the same goal. */
  fork(): Run {
    return this.#fork(this.#task);
  }

  /** A fork that begins here, and has a goal. */
  withGoal(goal: Goal): Run {
    const { lines, now, counts } = this.moment;
    return this.#fork({ goal, start: { lines, time: now, requests: counts.requests } });
  }

  #fork(task: Task | undefined): Run {
    const trace = this.trace.fork(this.cluster.state.lines);
    const fork = new Run(trace, this.cluster.fork(observe(trace, task)));
    fork.#task = task;
    return fork;
  }

  /** A copy for looking ahead. Unlike a fork, it keeps the known future up to a time, and omits the trace of the past. */
  preview(until: number): Run {
    const { history } = this;
    const { lines, now } = this.cluster.state;
    const trace = new Trace();
    const copy = new Run(trace, this.cluster.fork(observe(trace)));
    const end = history.countUntil(until);
    for (let line = lines; line < end; line += 1) copy.cluster.act(history.line(line), history.at(line));
    copy.cluster.seekLine(lines, now);
    return copy;
  }

  /** Frees the memory. */
  free(): void {
    this.cluster.free();
  }
}
