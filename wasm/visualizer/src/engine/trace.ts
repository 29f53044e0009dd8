import { GrowableColumn, Texts } from "./columns.js";
import { type EventKind, type NodeText, isMessageEvent } from "./recording.js";

/** The kind of a row: an event, or the state of a node from there on. */
export type RowKind = EventKind | "state";
const ROW_KINDS = ["start", "crash", "timeout", "propose", "send", "receive", "drop", "note", "state"] as const;

export type MessageKind = "vote-call" | "vote-reply" | "heartbeat" | "append" | "reply" | "snapshot";
const MESSAGE_KINDS = ["vote-call", "vote-reply", "heartbeat", "append", "reply", "snapshot"] as const;

const ROLES = ["follower", "candidate", "leader"] as const;

/** The role, the term and the commit index of a node. */
export type NodeStatus = Pick<NodeText, "role" | "term" | "commit">;

/** An event to add to a trace. `now` is the complete state of the node, if it is known. */
export interface TraceEvent {
  readonly at: number;
  readonly node: number;
  readonly did: EventKind;
  readonly to: number | undefined;
  readonly text: string;
  readonly state: (NodeStatus & { readonly now?: string }) | undefined;
}

const NO_NODE = 0xffff;
/** How many recent messages are remembered to detect duplicates. */
const MAX_RECENT = 4_096;
/** The number of rows in a block; see `#ends`. */
const BLOCK = 256;

/**
 * The steps of the nodes in a run, one per row, in the order of time. Each arrival is paired with the oldest send that
 * has the same text and receiver. Rows are only added, and never move: going back in time does not change them.
 */
export class Trace {
  /** The nodes that are witnesses. */
  readonly witnesses = new Set<number>();
  /** The IDs of the nodes, in the order of their first events. */
  #ids: number[] = [];
  #at = new GrowableColumn(new Float64Array(256));
  #line = new GrowableColumn(new Uint32Array(256));
  #kind = new GrowableColumn(new Uint8Array(256));
  #node = new GrowableColumn(new Uint16Array(256));
  #to = new GrowableColumn(new Uint16Array(256));
  /** For a message row, its kind. For a state row, the role. */
  #detail = new GrowableColumn(new Uint8Array(256));
  #term = new GrowableColumn(new Float64Array(256));
  /** For a state row, the commit index. */
  #commit = new GrowableColumn(new Float64Array(256));
  /** For a send, the row of its arrival or loss, and the reverse. Otherwise -1. */
  #pair = new GrowableColumn(new Int32Array(256));
  #isCopy = new GrowableColumn(new Uint8Array(256));
  #text = new GrowableColumn(new Uint32Array(256));
  #texts = new Texts();
  /** The state rows of each node, by its index in `#ids`. */
  #states: GrowableColumn<Uint32Array>[] = [];
  /** The crash rows of each node, by its index in `#ids`. */
  #crashes: GrowableColumn<Uint32Array>[] = [];
  /** For each block of rows, when its last message arrived or was lost. */
  #ends = new GrowableColumn(new Float64Array(16));
  /** Sends whose end is not known, by receiver and text. */
  #inFlight = new Map<string, number[]>();
  #recent = new Map<string, number>();
  /** A histogram of message latencies, with a bucket for each power of the square root of 2. */
  #durations = new Uint32Array(128);
  #medianLatency: number | undefined;

  /** How many rows there are. */
  get length(): number {
    return this.#at.length;
  }

  get nodes(): readonly number[] {
    return this.#ids;
  }

  add(event: TraceEvent, line: number): void {
    const row = this.#push(event.at, line, event.did, event.node, event.to, event.text);
    if (isMessageEvent(event.did)) this.#pairUp(row, event);
    if (event.did === "crash") this.#crashes[this.#slot(event.node)]!.push(row);
    // A crashed node has no role or term to record.
    if (event.state !== undefined && event.did !== "crash") this.#addState(event, event.state, line);
  }

  at(row: number): number {
    return this.#at.get(row);
  }

  line(row: number): number {
    return this.#line.get(row);
  }

  kind(row: number): RowKind {
    return ROW_KINDS[this.#kind.get(row)]!;
  }

  node(row: number): number {
    return this.#ids[this.#node.get(row)]!;
  }

  /** Returns the receiver of a row's message. */
  to(row: number): number | undefined {
    const to = this.#to.get(row);
    return to === NO_NODE ? undefined : this.#ids[to];
  }

  text(row: number): string {
    return this.#texts.at(this.#text.get(row));
  }

  term(row: number): number {
    return this.#term.get(row);
  }

  messageKind(row: number): MessageKind {
    return MESSAGE_KINDS[this.#detail.get(row)]!;
  }

  /** For a send, returns the row of its arrival or loss, and the reverse. */
  pair(row: number): number | undefined {
    const pair = this.#pair.get(row);
    return pair < 0 ? undefined : pair;
  }

  /** Whether the same message had been sent to the same node before. */
  isCopy(row: number): boolean {
    return this.#isCopy.get(row) === 1;
  }

  state(row: number): NodeStatus {
    return { role: ROLES[this.#detail.get(row)]!, term: this.#term.get(row), commit: this.#commit.get(row) };
  }

  /** Returns the last state row of a node before a row. */
  stateBefore(node: number, row: number): number | undefined {
    const states = this.#states[this.#ids.indexOf(node)];
    const count = states?.countUntil(row - 1) ?? 0;
    return count === 0 ? undefined : states!.get(count - 1);
  }

  /** Returns whether a state is a pre-candidate's: a real candidate would have increased its term. */
  isPreCandidate(row: number): boolean {
    const { role, term } = this.state(row);
    if (role !== "candidate") return false;
    // Without recorded states, a state follows the message that has revealed it.
    if (this.kind(row - 1) === "send" && this.text(row - 1).includes(" PreVoteCall ")) return true;
    let before = this.stateBefore(this.node(row), row);
    while (before !== undefined && this.state(before).term === term) {
      if (this.state(before).role !== "candidate") return true;
      before = this.stateBefore(this.node(row), before);
    }
    return false;
  }

  /** Whether a node has crashed between two rows. */
  hasCrashed(node: number, after: number, before: number): boolean {
    const crashes = this.#crashes[this.#ids.indexOf(node)]!;
    return crashes.countUntil(before - 1) > crashes.countUntil(after);
  }

  /** Returns the number of rows up to a time. */
  countUntil(time: number): number {
    return this.#at.countUntil(time);
  }

  /** The number of rows that the first `lines` lines of the run have added. */
  countOfLines(lines: number): number {
    return this.#line.countUntil(lines - 1);
  }

  /** The rows within a time range, and the earlier sends whose messages are still in flight at its start. */
  window(
    from: number,
    to: number,
  ): { readonly early: readonly number[]; readonly first: number; readonly end: number } {
    const first = this.countUntil(from - 1);
    const early: number[] = [];
    const medianLatency = this.medianLatency;
    for (let block = 0; block * BLOCK < first; block += 1) {
      const last = Math.min(first, (block + 1) * BLOCK);
      if (this.#ends.get(block) < from && this.#at.get(last - 1) + medianLatency < from) continue;
      for (let row = block * BLOCK; row < last; row += 1) {
        if (this.kind(row) === "send" && this.endOf(row) >= from) early.push(row);
      }
    }
    return { early, first, end: this.countUntil(to) };
  }

  /** Returns when a message arrived or was lost or, if that is unknown, an estimate from the median latency. */
  endOf(send: number): number {
    const pair = this.pair(send);
    return pair === undefined ? this.at(send) + this.medianLatency : this.at(pair);
  }

  /** The approximate median latency, or 20 ms while no message has arrived. */
  get medianLatency(): number {
    this.#medianLatency ??= this.#median();
    return this.#medianLatency;
  }

  #median(): number {
    const all = this.#durations.reduce((sum, count) => sum + count, 0);
    let count = 0;
    for (const [power, inBucket] of this.#durations.entries()) {
      count += inBucket;
      if (count * 2 > all) return Math.round(2 ** (power / 2));
    }
    return 20_000;
  }

  /** The send of a message that is in flight after `lines` lines. */
  findInFlight(to: number, message: string, lines: number): number | undefined {
    const end = this.countOfLines(lines);
    for (let row = end - 1; row >= Math.max(0, end - MAX_RECENT); row -= 1) {
      if (this.kind(row) !== "send" || this.to(row) !== to) continue;
      const pair = this.pair(row);
      if (pair !== undefined && this.line(pair) < lines) continue;
      if (this.text(row) === message) return row;
    }
    return undefined;
  }

  /** A copy of the first `lines` lines, which can continue differently. */
  fork(lines: number): Trace {
    const rows = this.countOfLines(lines);
    const fork = new Trace();
    fork.#texts = this.#texts.fork();
    fork.#ids = [...this.#ids];
    for (const id of this.witnesses) if (this.stateBefore(id, rows) !== undefined) fork.witnesses.add(id);
    fork.#at = this.#at.fork(rows);
    fork.#line = this.#line.fork(rows);
    fork.#kind = this.#kind.fork(rows);
    fork.#node = this.#node.fork(rows);
    fork.#to = this.#to.fork(rows);
    fork.#detail = this.#detail.fork(rows);
    fork.#term = this.#term.fork(rows);
    fork.#commit = this.#commit.fork(rows);
    fork.#pair = this.#pair.fork(rows);
    fork.#isCopy = this.#isCopy.fork(rows);
    fork.#text = this.#text.fork(rows);
    fork.#states = this.#states.map((states) => states.fork(states.countUntil(rows - 1)));
    fork.#crashes = this.#crashes.map((crashes) => crashes.fork(crashes.countUntil(rows - 1)));
    fork.#ends = this.#ends.fork(this.#ends.length);
    for (let row = 0; row < rows; row += 1) fork.#reindex(row, rows);
    return fork;
  }

  /** Updates the values that follow from the columns. */
  #reindex(row: number, rows: number): void {
    const kind = this.kind(row);
    const pair = this.#pair.get(row);
    if (kind === "send") {
      if (pair >= rows) this.#pair.set(row, -1);
      const key = keyOf(this.to(row)!, this.text(row));
      if (pair < 0 || pair >= rows) this.#addInFlight(key, row);
      this.#recordRecent(key, row);
    } else if (kind === "receive" && pair >= 0 && !this.isCopy(row)) {
      this.#recordDuration(pair, row);
    }
  }

  #push(at: number, line: number, kind: RowKind, node: number, to: number | undefined, text: string): number {
    const row = this.length;
    this.#at.push(row === 0 ? at : Math.max(at, this.at(row - 1)));
    this.#line.push(line);
    this.#kind.push(ROW_KINDS.indexOf(kind));
    this.#node.push(this.#slot(node));
    this.#to.push(to === undefined ? NO_NODE : this.#slot(to));
    this.#detail.push(0);
    this.#term.push(0);
    this.#commit.push(0);
    this.#pair.push(-1);
    this.#isCopy.push(0);
    this.#text.push(this.#texts.push(text));
    if (row % BLOCK === 0) this.#ends.push(-Infinity);
    return row;
  }

  #slot(id: number): number {
    const slot = this.#ids.indexOf(id);
    if (slot >= 0) return slot;
    this.#states.push(new GrowableColumn(new Uint32Array(16)));
    this.#crashes.push(new GrowableColumn(new Uint32Array(4)));
    return this.#ids.push(id) - 1;
  }

  #addState(
    { at, node }: TraceEvent,
    { role, term, commit, now = "" }: NodeStatus & { readonly now?: string },
    line: number,
  ): void {
    const row = this.#push(at, line, "state", node, undefined, now);
    this.#detail.set(row, ROLES.indexOf(role));
    this.#term.set(row, term);
    this.#commit.set(row, commit);
    this.#states[this.#slot(node)]!.push(row);
  }

  #pairUp(row: number, { node, did, to = node, text }: TraceEvent): void {
    const { kind, term } = messageParts(text);
    this.#detail.set(row, MESSAGE_KINDS.indexOf(kind));
    this.#term.set(row, term);
    const key = keyOf(to, text);
    const before = this.#recent.get(key);
    if (did === "send") {
      if (before !== undefined) this.#isCopy.set(row, 1);
      this.#addInFlight(key, row);
      this.#recordRecent(key, row);
      return;
    }
    const send = this.#takeInFlight(key);
    if (send !== undefined) {
      this.#pair.set(send, row);
      this.#pair.set(row, send);
      const block = Math.floor(send / BLOCK);
      this.#ends.set(block, Math.max(this.#ends.get(block), this.at(row)));
      if (did === "receive") this.#recordDuration(send, row);
    } else if (before !== undefined) {
      // The network has duplicated the message.
      this.#pair.set(row, before);
      this.#isCopy.set(row, 1);
    }
  }

  #addInFlight(key: string, row: number): void {
    const rows = this.#inFlight.get(key);
    if (rows === undefined) this.#inFlight.set(key, [row]);
    else rows.push(row);
  }

  #takeInFlight(key: string): number | undefined {
    const rows = this.#inFlight.get(key);
    const row = rows?.shift();
    if (rows?.length === 0) this.#inFlight.delete(key);
    return row;
  }

  #recordRecent(key: string, row: number): void {
    if (this.#recent.has(key)) return;
    this.#recent.set(key, row);
    if (this.#recent.size > MAX_RECENT) this.#recent.delete(this.#recent.keys().next().value!);
  }

  #recordDuration(send: number, end: number): void {
    const duration = this.at(end) - this.at(send);
    const power = duration < 1 ? 0 : Math.round(2 * Math.log2(duration));
    this.#durations[power] = this.#durations[power]! + 1;
    this.#medianLatency = undefined;
  }
}

function keyOf(to: number, text: string): string {
  return `${to}|${text}`;
}

/** The kind of a message in the notation, and its term. */
export function messageParts(text: string): { readonly kind: MessageKind; readonly term: number } {
  const [, snapshot] = /^snapshot (\d+)\//.exec(text) ?? [];
  if (snapshot !== undefined) return { kind: "snapshot", term: Number(snapshot) };
  const [, term, name = ""] = /^\d+ t(\d+) #\d+ (\w+)/.exec(text) ?? [];
  return { kind: kindOf(name, text), term: Number(term) };
}

function kindOf(name: string, text: string): MessageKind {
  const [, step] = /(?:Vote|CampaignNow)(Call|Reply)$/.exec(name) ?? [];
  if (step !== undefined) return step === "Call" ? "vote-call" : "vote-reply";
  if (name.endsWith("Reply")) return "reply";
  return text.endsWith("[]") ? "heartbeat" : "append";
}
