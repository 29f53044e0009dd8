import type { Step } from "raftbare/simulator";
import { parseRead, valueAt } from "./client.js";
import type { Moment, Read } from "./moment.js";
import { addNote, newest } from "./notes.js";

/** More than the stage shows. Older reads are reached by seeking. */
const MAX_READS = 12;

/** Records the read that a line starts, and completes the reads that their nodes can now answer. */
export function followReads(moment: Moment, { line, played }: Step): void {
  const started = parseRead(line, moment.commands);
  if (started !== undefined) {
    const token = started.usesReadIndex ? played.details.find((event) => event.type === "answered")?.text : undefined;
    startRead(moment, started.node, token);
  }
  if (moment.reads.some(({ status }) => status === "waiting")) {
    moment.reads = moment.reads.map((read) =>
      read.status === "waiting" ? advance(moment, withConfirmations(read, played)) : read,
    );
  }
}

/** Records a read that has arrived at a node, or at one that is down. */
export function startRead(moment: Moment, node: number, token: string | undefined): void {
  moment.counts.requests += 1;
  const read: Read = {
    number: moment.counts.requests,
    node,
    token,
    confirmedBy: [node],
    status: "waiting",
    requiredIndex: moment.committed.at(-1)?.index ?? 0,
    value: undefined,
    since: moment.now,
  };
  moment.reads = newest(moment.reads, read, MAX_READS);
}

/** Counts replies as `read_status` does: they need the token's term, and at least its sequence number. */
function withConfirmations(read: Read, { recorded }: Step["played"]): Read {
  const [, readTerm, readSeqno] = /^t(\d+) #(\d+)/.exec(read.token ?? "") ?? [];
  const confirmedBy = new Set(read.confirmedBy);
  for (const { did, node, text } of recorded) {
    if (did !== "receive" || Number(node) !== read.node) continue;
    const [, from, term, seqno] = /^(\d+) t(\d+) #(\d+) AppendEntriesReply/.exec(text) ?? [];
    if (term === readTerm && Number(seqno) >= Number(readSeqno)) confirmedBy.add(Number(from));
  }
  return { ...read, confirmedBy: [...confirmedBy] };
}

function advance(moment: Moment, read: Read): Read {
  const node = moment.outline.get(read.node);
  if (node === undefined) return fail(moment, read, "it is down");
  if (read.token === undefined) return answer(moment, read, node.applied);
  const status = readStatus(moment, read);
  if (status === "pending") return read;
  const [, readIndex] = /^ready\((\d+)\)$/.exec(status) ?? [];
  if (readIndex === undefined) return fail(moment, read, "it is not the leader");
  return node.applied < BigInt(readIndex) ? read : answer(moment, read, node.applied);
}

/** The core's `read_status`, in the notation. The verb `reads` only prints, so it need not be a line of the run. */
function readStatus({ world }: Moment, { node, token }: Read): string {
  const prefix = `${node} = ${token} `;
  const printed = world.step(`reads ${node}`).events.find((text) => text.startsWith(prefix));
  return printed?.slice(prefix.length) ?? "lost";
}

function answer(moment: Moment, read: Read, applied: bigint): Read {
  const value = valueAt(moment, applied);
  const isStale = applied < read.requiredIndex;
  const result = `${value ?? "no value"}${isStale ? ", which is stale" : ""}`;
  const reason = read.token === undefined ? "it has asked no other node" : "a majority has confirmed that it leads";
  addNote(moment, "client", [read.node], `${read.node} answers a read with ${result}: ${reason}.`);
  return { ...read, status: isStale ? "stale" : "done", value, since: moment.now };
}

function fail(moment: Moment, read: Read, reason: string): Read {
  addNote(moment, "client", [read.node], `${read.node} cannot answer a read: ${reason}.`);
  return { ...read, status: "failed", since: moment.now };
}
