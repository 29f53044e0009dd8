import { type Recorded, parseLog, parsePayload } from "raftbare/simulator";
import { MAX_BYTES, linesOf, withSpaces } from "./text.js";

export type EventKind = Recorded["did"];

/** An event of a node: a line of a recording. */
export interface Event {
  /** Microseconds since the start of the recording. */
  readonly at: number;
  readonly node: number;
  readonly did: EventKind;
  /** The receiver of a message, if that is not `node`. */
  readonly to: number | undefined;
  /** The message in the notation, or the text of another event. */
  readonly text: string;
  /** The node after the event, in the notation. */
  readonly now: string | undefined;
  /** What a board's console tells in the place of `now`. */
  readonly status?: Pick<NodeText, "role" | "term"> & { readonly leader: number | undefined };
  /** Whether `now` leaves the vote open. */
  readonly hidesVote?: true;
  /** The index of the last entry on the disk, if it is known. */
  readonly durable?: number | undefined;
  /** Whether the node is a witness. Only events with `now` say so. */
  readonly witness?: true | undefined;
  /** The leader that holds this witness's grant to commit without the other server. Only set together with `now`. */
  readonly alone?: number | undefined;
  /** The event as its node wrote it, for the checker. An event that the page has pieced together has none. */
  readonly source?: Source;
}

/** A JSON object of a recording, and its place among all of them. The order of a node's events matters to the checker. */
export interface Source {
  readonly json: string;
  readonly place: number;
}

/** A node in the notation: `2 follower t1 vote 1 commit 0 snapshot {1,2} log 0/0[]`. */
export interface NodeText {
  readonly role: "follower" | "candidate" | "leader";
  readonly term: number;
  readonly vote: string;
  readonly commit: number;
  /** `snapshot {1,2} log 0/0[]` */
  readonly log: string;
  readonly alone: bigint | undefined;
}

/** The limits for a recording, which stays in memory while it is shown. */
export const MAX_EVENTS = 300_000;
export const MAX_NODES = 64;

/** No recording is longer than this, eleven days. A higher time is in microseconds since 1970. */
const MIN_UNIX_TIME_US = 1e12;

const EVENT_KINDS: readonly string[] = [
  "start",
  "crash",
  "timeout",
  "propose",
  "send",
  "receive",
  "drop",
  "note",
] satisfies EventKind[];

/** The boundary between two objects where files were joined without a line end. It cannot match in a JSON string. */
const OBJECT_BOUNDARY = /(?<=\})\s*(?=\{\s*"\w)/;

/** Whether an event concerns a message. */
export function isMessageEvent(did: EventKind): boolean {
  return did === "send" || did === "receive" || did === "drop";
}

export function formatEvent({ at, node, did, to, text, now, witness, alone }: Event): string {
  const content = text === "" ? undefined : text;
  const parts = isMessageEvent(did) ? { message: content } : { text: content };
  return JSON.stringify({ at, node, did, to, ...parts, now, witness, alone });
}

const NODE = /^(\d+) (follower|candidate|leader) t(\d+) vote (\d+|-) commit (\d+) (snapshot .*?)(?: alone (\d+))?$/;

/** Appends the holder of a witness's grant, if any, to the text of its state. */
export function withGrant(now: string, alone: number | bigint | undefined): string {
  return alone === undefined ? now : `${now} alone ${alone}`;
}

export function parseNode(text: string): NodeText | undefined {
  const [, , role, term, vote, commit, log, leader] = NODE.exec(text) ?? [];
  if (role === undefined || vote === undefined || log === undefined) return undefined;
  const alone = leader === undefined ? undefined : BigInt(leader);
  return { role: role as NodeText["role"], term: Number(term), vote, commit: Number(commit), log, alone };
}

/** Whether a text is a recording and not a scenario: only a recording has lines that begin with a JSON object. */
export function isRecording(text: string): boolean {
  return /^[ \t]*"?[{[]/m.test(text);
}

/** Parses JSON lines. Throws a `SyntaxError` with the line number, the problem and a remedy. */
export function parseRecording(text: string): Event[] {
  if (text.length > MAX_BYTES) {
    throw new SyntaxError(`the recording is longer than ${MAX_BYTES / 1e6} MB: cut a piece out of it`);
  }
  const events: Event[] = [];
  const known = new Set<string>();
  let number = 0;
  for (const line of linesOf(text)) {
    number += 1;
    if (line === "") continue;
    try {
      for (const json of objectsOf(line.trimStart()))
        events.push({ ...readEvent(json, known), source: { json, place: events.length } });
    } catch (error) {
      throw new SyntaxError(`line ${number}: ${error instanceof Error ? error.message : error}`);
    }
    if (events.length > MAX_EVENTS) {
      throw new SyntaxError(`line ${number}: more than ${MAX_EVENTS} events: cut a piece out of the recording`);
    }
  }
  if (events.length === 0) throw new SyntaxError("it contains no events: a recording has a JSON object on each line");
  if (new Set(events.flatMap(({ node, to = node }) => [node, to])).size > MAX_NODES) {
    throw new SyntaxError(`events of more than ${MAX_NODES} nodes: leave some out`);
  }
  // The events of several nodes can be concatenated. The sort is stable, so simultaneous events keep their order.
  return relativeToStart(events.sort((one, other) => one.at - other.at));
}

/** Splits a line into JSON objects. A spreadsheet saves a line in quotes, and doubles the quotes within it. */
function objectsOf(line: string): string[] {
  const text = /^"\{.*\}"$/.test(line) ? line.slice(1, -1).replaceAll('""', '"') : line;
  return text.split(OBJECT_BOUNDARY);
}

/** Converts Unix times to times since the start of the recording. */
function relativeToStart(events: readonly Event[]): Event[] {
  const first = events[0]?.at ?? 0;
  const begin = first >= MIN_UNIX_TIME_US ? first : 0;
  return events.map((event) => ({ ...event, at: event.at - begin }));
}

/** Reads a JSON object. `known` are the messages that were read before. */
export function readEvent(line: string, known: Set<string>): Event {
  let value: unknown;
  try {
    value = JSON.parse(line);
  } catch {
    throw new SyntaxError("this is not a JSON object; write one object on each line, or remove the line");
  }
  if (typeof value !== "object" || value === null || Array.isArray(value)) {
    throw new SyntaxError("this is not a JSON object; write one object on each line, or remove the line");
  }
  const fields = value as Record<string, unknown>;
  const at = integer(fields, "at");
  const node = integer(fields, "node");
  const to = fields.to === undefined ? undefined : integer(fields, "to");
  const durable = fields.durable === undefined ? undefined : integer(fields, "durable");
  const alone = fields.alone !== undefined && { alone: integer(fields, "alone") };
  const more = { durable, ...(fields.witness === true && { witness: true as const, ...alone }) };
  if (typeof fields.did !== "string") throw new SyntaxError('"did" must be a text, such as "send"');
  if (!EVENT_KINDS.includes(fields.did)) {
    const text = [fields.did, textField(fields)].filter((part) => part !== "").join(": ");
    return { at, node, did: "note", to: undefined, text, now: now(fields, node), ...more };
  }
  const did = fields.did as EventKind;
  if (did === "send" && to === undefined) throw new SyntaxError('"send" needs "to": the node that it is for');
  const text = isMessageEvent(did) ? message(fields, known) : textField(fields);
  return {
    at,
    node,
    did,
    to: isMessageEvent(did) && to !== node ? to : undefined,
    text,
    now: now(fields, node),
    ...more,
  };
}

function integer(fields: Record<string, unknown>, name: string): number {
  const value = fields[name];
  if (typeof value === "number" && Number.isSafeInteger(value) && value >= 0) return value;
  const unit = { at: "microseconds", durable: "the index of an entry" }[name] ?? "a node ID";
  throw new SyntaxError(`"${name}" must be a whole number from 0: ${unit}`);
}

function textField({ text }: Record<string, unknown>): string {
  return typeof text === "string" ? text : "";
}

function message({ message }: Record<string, unknown>, known: Set<string>): string {
  const text = typeof message === "string" ? withSpaces(message) : undefined;
  if (text === undefined) throw new SyntaxError('"message" is missing: the message in the notation');
  if (known.has(text)) return text;
  try {
    payloadOf(text);
  } catch (error) {
    throw new SyntaxError(
      `"message" is not a message in the notation: ${error instanceof Error ? error.message : error}`,
    );
  }
  known.add(text);
  return text;
}

/** The content of a message in the notation; `snapshot 1/6 {1,2}` is a snapshot. */
export const payloadOf = parsePayload;

function now({ now }: Record<string, unknown>, node: number): string | undefined {
  if (now === undefined) return undefined;
  const text = typeof now === "string" ? withSpaces(now) : "";
  const parsed = parseNode(text);
  if (parsed === undefined || !text.startsWith(`${node} `)) {
    throw new SyntaxError('"now" is not this node in the notation; correct it, or leave it out');
  }
  try {
    parseLog(parsed.log);
  } catch (error) {
    throw new SyntaxError(`the log in "now" cannot be read: ${error instanceof Error ? error.message : error}`);
  }
  return text;
}

/** Attaches each node's state after a step to that node's last event, or to a new event if it has none. */
export function withStates<S>(
  recorded: readonly Recorded[],
  changed: ReadonlyMap<number, S>,
): {
  readonly node: number;
  readonly did: EventKind;
  readonly to: number | undefined;
  readonly text: string;
  readonly state: S | undefined;
}[] {
  const last = new Map(recorded.map(({ node }, index) => [Number(node), index]));
  const active = recorded.map(({ node, did, to, text }, index) => {
    const id = Number(node);
    const state = last.get(id) === index ? changed.get(id) : undefined;
    return { node: id, did, to: to === undefined ? undefined : Number(to), text, state };
  });
  const silent = [...changed].filter(([id]) => !last.has(id));
  const notes = silent.map(([node, state]) => ({ node, did: "note" as const, to: undefined, text: "", state }));
  return [...active, ...notes];
}
