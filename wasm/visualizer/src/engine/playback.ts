import {
  ClusterConfig,
  Log,
  LogEntries,
  type Flight,
  LogPosition,
  type NodeState,
  type NodeSummary,
  ScriptWorld,
  type ServerState,
  parseLog,
} from "raftbare/simulator";
import type { Findings, Violation } from "./findings.js";
import { arrivalOfLost } from "./flight.js";
import { type ReceivedVotes, type Note, startMoment } from "./moment.js";
import { type Event, parseNode, payloadOf, withGrant } from "./recording.js";
import { MAX_NOTES } from "./notes.js";
import { type Silence, silencesOf } from "./silences.js";
import type { Timeline, Unknown, VisibleMoment } from "./timeline.js";
import { type MessageKind, type NodeStatus, Trace } from "./trace.js";
import { END } from "./witness.js";

/** How many rows are searched backwards for votes and replies. This bounds the work for each frame. */
const MAX_ROWS = 5_000;

/** A working node sends messages, or answers `status`, more often than this. An older role may be that of a stopped node. */
const MAX_INFERRED_AGE_US = 2_000_000;

/** Properties of a node that recordings do not contain. */
const UNKNOWN = { next: undefined, isAsynchronous: false, waitingWrites: 0, applied: 0n } as const;

/** Describes the newest rows before a row. */
export type Describer = (trace: Trace, rows: number, max: number) => readonly Note[];

interface Cached {
  readonly lines: number;
  readonly moment: VisibleMoment;
  readonly servers: readonly ServerState[];
}

/** A read-only timeline that plays a recording. Each line is one recorded event. */
export class Playback implements Timeline {
  readonly trace = new Trace();
  readonly first = { lines: 0, time: 0 };
  /** `undefined` until the recording is checked. */
  findings: Findings | undefined;
  readonly #events: Event[] = [];
  readonly #describe: Describer;
  readonly #noActions = noActions();
  readonly #empty = emptyMoment();
  /** The lines at which each node started and stopped. */
  readonly #powerChanges = new Map<number, { readonly line: number; readonly isUp: boolean }[]>();
  /** The durable index of each node, at the lines that report it. */
  readonly #durable = new Map<number, { readonly line: number; readonly index: number }[]>();
  /** The leader that a node has named, by the line of its status. */
  readonly #leaders = new Map<number, number | undefined>();
  /** The nodes whose state is known. */
  readonly #nodesWithState = new Set<number>();
  /** The nodes whose states leave out their votes. */
  readonly #nodesWithoutVote = new Set<number>();
  /** Empty for a running cluster, which reports its crashes. */
  protected silences: readonly Silence[];
  #hasMessages = false;
  #ids: readonly number[] = [];
  #lines = 0;
  #now = 0;
  #cached: Cached | undefined;

  constructor(events: readonly Event[], describe: Describer) {
    this.#describe = describe;
    this.append(events);
    this.silences = silencesOf(this.trace);
    this.seek(this.length);
  }

  /** Adds events that come after all others. The shown moment stays. */
  append(events: readonly Event[]): void {
    for (const { node, now } of events) if (now !== undefined) this.#nodesWithState.add(node);
    for (const event of events) {
      const line = this.#events.push(event) - 1;
      const { at, node, did, to, text } = event;
      const now = event.now === undefined ? undefined : withGrant(event.now, event.alone);
      if (event.witness) this.trace.witnesses.add(node);
      if (event.hidesVote) this.#nodesWithoutVote.add(node);
      if (did === "receive") this.#hasMessages = true;
      const isKnown = this.#nodesWithState.has(node);
      const state = now === undefined ? (isKnown ? undefined : inferStatus(event)) : { ...parseNode(now)!, now };
      this.trace.add({ at, node, did, to, text, state }, line);
      if (event.status !== undefined) this.#leaders.set(line, event.status.leader);
      if (event.durable !== undefined) {
        const known = this.#durable.get(node) ?? [];
        this.#durable.set(node, known);
        known.push({ line, index: event.durable });
      }
      if (did === "start" || did === "crash") {
        const powerChanges = this.#powerChanges.get(node) ?? [];
        this.#powerChanges.set(node, [...powerChanges, { line, isUp: did === "start" }]);
      }
    }
    this.#ids = [...this.trace.nodes].sort((one, other) => one - other);
    this.#cached = undefined;
  }

  get events(): readonly Event[] {
    return this.#events;
  }

  get broken(): readonly Violation[] {
    return this.findings?.broken ?? [];
  }

  get length(): number {
    return this.#events.length;
  }

  get end(): number {
    return this.#events.at(-1)?.at ?? 0;
  }

  get isAtEnd(): boolean {
    return this.#lines === this.length;
  }

  get isOver(): boolean {
    return this.isAtEnd;
  }

  get nextAt(): number | undefined {
    return this.#events[this.#lines]?.at;
  }

  get moment(): VisibleMoment {
    const broken = this.broken.filter(({ line }) => line < this.#lines);
    return { ...this.#reconstruct().moment, now: this.#now, broken };
  }

  get servers(): readonly ServerState[] {
    return this.#reconstruct().servers;
  }

  isCut(): boolean {
    return false;
  }

  isEvent(line: number): boolean {
    const did = this.#events[line]?.did;
    return did !== "send" && did !== "drop" && did !== "note";
  }

  step(): boolean {
    if (this.isAtEnd) return false;
    this.seek(this.#lines + 1);
    return true;
  }

  runTo(wanted: number): void {
    this.seekTime(Math.max(this.#now, wanted));
  }

  seek(lines: number, time = 0): void {
    this.#lines = Math.max(0, Math.min(lines, this.length));
    this.#now = Math.max(this.#events[this.#lines - 1]?.at ?? 0, time);
  }

  seekTime(wanted: number): void {
    const time = Math.max(0, Math.min(Math.round(wanted), this.end));
    const rows = this.trace.countUntil(time);
    this.seek(rows === 0 ? 0 : this.trace.line(rows - 1) + 1, time);
  }

  #reconstruct(): Cached {
    if (this.#cached?.lines === this.#lines) return this.#cached;
    const rows = this.trace.countOfLines(this.#lines);
    const servers = this.#ids.map((id) => this.#server(id, rows));
    const moment: VisibleMoment = {
      ...this.#empty,
      lines: this.#lines,
      now: this.#now,
      outline: new Map(servers.map(({ id, node }) => [Number(id), node && outlineOf(node)])),
      witnesses: this.trace.witnesses,
      unknown: this.#unknown(rows),
      flights: this.#flights(rows),
      receivedVotes: this.#receivedVotes(servers, rows),
      notes: this.#describe(this.trace, rows, MAX_NOTES),
    };
    this.#cached = { lines: this.#lines, moment, servers };
    return this.#cached;
  }

  #unknown(rows: number): Unknown {
    const roles = this.#ids.filter((id) => this.#stateRow(id, rows) === undefined);
    const logs = this.#ids.filter((id) => roles.includes(id) || !this.#nodesWithState.has(id));
    const votes = new Set([...logs, ...this.#nodesWithoutVote]);
    return { roles: new Set(roles), logs: new Set(logs), votes, messages: !this.#hasMessages };
  }

  /** The row with the state of a node. A state from before its last start, or before a silence, is outdated. */
  #stateRow(id: number, rows: number): number | undefined {
    const at = rows === 0 ? 0 : this.trace.at(rows - 1);
    const isSilent = this.silences.some(({ node, from, until }) => node === id && from <= at && at < until);
    if (isSilent && this.#isUp(id)) return undefined;
    const row = this.trace.stateBefore(id, rows);
    const isInferred = row !== undefined && !this.#nodesWithState.has(id);
    if (isInferred && at - this.trace.at(row) > MAX_INFERRED_AGE_US && this.#isUp(id)) return undefined;
    const start = this.#powerChanges.get(id)?.findLast(({ line, isUp }) => isUp && line < this.#lines);
    return row !== undefined && this.trace.line(row) >= (start?.line ?? 0) ? row : undefined;
  }

  #server(id: number, rows: number): ServerState {
    const row = this.#stateRow(id, rows);
    const text = row === undefined ? undefined : parseNode(this.trace.text(row));
    const status: NodeStatus = row === undefined ? { role: "follower", term: 0, commit: 0 } : this.trace.state(row);
    const log =
      text === undefined ? new Log(new ClusterConfig(), new LogEntries(LogPosition.ZERO)) : parseLog(text.log);
    const currentTerm = BigInt(status.term);
    const votedFor = text === undefined || text.vote === "-" ? undefined : BigInt(text.vote);
    const stored = this.#storedPart(id, log);
    const disk = { currentTerm, votedFor, log: stored };
    const node: ServerState["node"] = {
      role: status.role,
      isPreCandidate: row !== undefined && this.trace.isPreCandidate(row),
      currentTerm,
      votedFor,
      leaderId: this.#leaderOf(id, status, rows),
      commitIndex: BigInt(status.commit),
      durableIndex: stored.lastPosition.index,
      transferTarget: undefined,
      log,
      actions: this.#noActions,
      matchIndexes: status.role === "leader" ? this.#matches(id, status.term, rows, BigInt(status.commit)) : new Map(),
      lostTails: [],
    };
    const server = {
      id: BigInt(id),
      node: this.#isUp(id) ? node : undefined,
      disk,
      writes: [],
      applied: 0n,
      digest: 0n,
    };
    if (!this.trace.witnesses.has(id)) return server;
    return { ...server, isWitness: true, ...(text?.alone !== undefined && { alone: text.alone }) };
  }

  /** The part of a log that is on the disk; all of it, if the recording does not say. */
  #storedPart(id: number, log: Log): Log {
    const last = this.#durable.get(id)?.findLast(({ line }) => line < this.#lines);
    if (last === undefined || log.lastPosition.index <= last.index) return log;
    const entries = log.entries.clone();
    entries.truncate(Math.max(0, last.index - Number(entries.prevPosition.index)));
    return new Log(log.snapshotConfig, entries);
  }

  /** Returns whether a node is running. A node whose first event is a crash was running before. */
  #isUp(id: number): boolean {
    const powerChanges = this.#powerChanges.get(id) ?? [];
    const last = powerChanges.findLast(({ line }) => line < this.#lines);
    return last === undefined ? powerChanges[0]?.isUp !== true : last.isUp;
  }

  #flights(rows: number): Map<number, Flight> {
    const { trace } = this;
    const { early, first } = trace.window(this.#now, this.#now);
    const flights = new Map<number, Flight>();
    const sends = [...early, ...Array.from({ length: Math.max(0, rows - first) }, (_, at) => first + at)];
    for (const row of sends) {
      const pair = trace.pair(row);
      if (trace.kind(row) !== "send" || row >= rows || (pair !== undefined && pair < rows)) continue;
      const text = trace.text(row);
      const from = trace.node(row);
      const to = trace.to(row)!;
      const isLost = pair === undefined || trace.kind(pair) === "drop";
      const isOnTheWay = isLost && pair !== undefined && trace.to(pair) !== undefined;
      const sentAt = trace.at(row);
      flights.set(row, {
        number: row,
        from,
        to,
        text: `${to} < ${text}`,
        payload: payloadOf(text),
        sentAt,
        arrivesAt: isOnTheWay ? arrivalOfLost(sentAt, trace.endOf(row)) : trace.endOf(row),
        isLost,
        isHeld: false,
      });
    }
    return flights;
  }

  /** The votes that candidates have got. */
  #receivedVotes(servers: readonly ServerState[], rows: number): Map<number, ReceivedVotes> {
    const receivedVotes = new Map<number, ReceivedVotes>();
    for (const { id, node } of servers) {
      if (node?.role !== "candidate") continue;
      const isPreVote = node.isPreCandidate;
      const term = isPreVote ? node.currentTerm + 1n : node.currentTerm;
      const granted = new RegExp(
        `^(\\d+) t${term} #\\d+ ${isPreVote ? "Pre" : "(?:Request|Transfer)"}VoteReply granted$`,
      );
      const from = new Set([Number(id)]);
      for (const row of this.#received(Number(id), Number(term), ["vote-reply"], rows)) {
        const [, voter] = granted.exec(this.trace.text(row)) ?? [];
        if (voter !== undefined) from.add(Number(voter));
      }
      receivedVotes.set(Number(id), { term, from: [...from].sort(), isPreVote });
    }
    return receivedVotes;
  }

  /** Returns a leader's match indexes, from the latest reply of each follower. */
  #matches(id: number, term: number, rows: number, commit: bigint): Map<bigint, bigint> {
    const matches = new Map<bigint, bigint>();
    for (const row of this.#received(id, term, ["reply"], rows)) {
      const [, from, lastTerm, index] =
        /^(\d+) .* AppendEntriesReply last (\d+)\/(\d+)$/.exec(this.trace.text(row)) ?? [];
      if (from === undefined || index === undefined || matches.has(BigInt(from))) continue;
      // A grant names no index. The leader has no other server then, so its commit index shows how far the reply counts.
      const isGrant = BigInt(index) === END && this.trace.witnesses.has(Number(from));
      matches.set(BigInt(from), isGrant ? (Number(lastTerm) === term ? commit : 0n) : BigInt(index));
      if (matches.size === this.#ids.length - 1) break;
    }
    return matches;
  }

  /** Returns the leader that a node follows. */
  #leaderOf(id: number, { role, term }: NodeStatus, rows: number): bigint | undefined {
    if (role === "leader") return BigInt(id);
    const state = this.#stateRow(id, rows);
    const named = state === undefined ? undefined : this.#leaders.get(this.trace.line(state));
    if (named !== undefined) return BigInt(named);
    for (const row of this.#received(id, term, ["heartbeat", "append"], rows)) {
      return BigInt(/^\d+/.exec(this.trace.text(row))![0]);
    }
    return undefined;
  }

  /** The rows of messages of a term that have arrived at a node since its last crash, the newest first. */
  *#received(id: number, term: number, kinds: readonly MessageKind[], rows: number): Generator<number> {
    const { trace } = this;
    for (let row = rows - 1; row >= Math.max(0, rows - MAX_ROWS); row -= 1) {
      if (trace.node(row) !== id) continue;
      if (trace.kind(row) === "crash") return;
      if (trace.kind(row) !== "receive" || trace.term(row) !== term) continue;
      if (kinds.includes(trace.messageKind(row))) yield row;
    }
  }
}

function outlineOf(node: NodeState): NodeSummary {
  return { ...node, ...UNKNOWN, lastPosition: node.log.lastPosition };
}

/** A moment with everything that recordings do not contain. */
function emptyMoment(): VisibleMoment {
  const { world, ...empty } = startMoment();
  world.free();
  return empty;
}

/** The actions of a node that has nothing to do: a recording has no pending actions. */
function noActions(): NodeState["actions"] {
  const world = new ScriptWorld();
  world.step("start 1");
  const { actions } = world.servers[0]!.node!;
  world.free(); // `using` needs `Symbol.dispose`, which WebKit lacks.
  return actions;
}

/**
 * Guesses the role of a node without known state from its messages: only leaders send entries, and only candidates ask
 * for votes.
 */
function inferStatus({ did, text, status }: Event): NodeStatus | undefined {
  if (status !== undefined) return { role: status.role, term: status.term, commit: 0 };
  if (did !== "send") return undefined;
  const [, term, name, commit = 0] = /^\d+ t(\d+) #\d+ (\w+)(?: commit (\d+))?/.exec(text) ?? [];
  const roles: Partial<Record<string, NodeStatus["role"]>> = {
    AppendEntriesCall: "leader",
    RequestVoteCall: "candidate",
    TransferVoteCall: "candidate",
    AppendEntriesReply: "follower",
  };
  // A request for a pre-vote names the next term.
  if (name === "PreVoteCall") return { role: "candidate", term: Math.max(0, Number(term) - 1), commit: 0 };
  const role = text.endsWith("RequestVoteReply granted") ? "follower" : roles[name ?? ""];
  return role && { role, term: Number(term), commit: Number(commit) };
}
