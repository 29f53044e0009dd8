import type { ClusterConfig, LogEntry, LogPosition, ServerState } from "raftbare/simulator";
import { witnessLabel } from "./words.js";

export interface Cell {
  readonly index: number;
  readonly term: number;
  readonly kind: LogEntry["type"];
  readonly text: string;
  /** For a configuration entry, its voters, such as `1–5`. In joint consensus, the old and the new voters. */
  readonly voters: readonly string[];
  readonly isCommitted: boolean;
  /** Whether the entry is in memory, but not yet on the disk. */
  readonly isUnstored: boolean;
  /** Whether the leader's log has another entry at this index. */
  readonly isDivergent: boolean;
  /** Whether the entry is on the disk, but no longer in memory, so that the next append truncates it. */
  readonly isDropped: boolean;
}

/** The marks of a witness. */
export interface WitnessMarks extends LogPosition {
  readonly label: string;
  /** The later indexes in the window that the witness acknowledges under a grant, without storing them. */
  readonly counted: readonly number[];
}

export interface Row {
  readonly id: number;
  readonly isUp: boolean;
  readonly isLeader: boolean;
  /** For a witness, its one position. A witness has no cells and no snapshot. */
  readonly witnessed: WitnessMarks | undefined;
  /** The last index that the snapshot stands for. */
  readonly snapshot: number;
  readonly last: number;
  readonly commit: number;
  readonly match: number | undefined;
  /** The leader's next index for this node: where its newest request began, but at least one above the match index. */
  readonly next: number | undefined;
  /** The cells in the window, by index. */
  readonly cells: ReadonlyMap<number, Cell>;
}

export interface LogTable {
  readonly rows: readonly Row[];
  /** The first and the last index that are shown. */
  readonly from: number;
  readonly to: number;
  /** The last index of all. */
  readonly last: number;
}

/** The leader of the latest term. Other logs are compared with its log. */
export function currentLeader(servers: readonly ServerState[]): ServerState | undefined {
  const leaders = servers.filter(({ node }) => node?.role === "leader");
  return leaders.sort((one, other) => Number(other.node!.currentTerm - one.node!.currentTerm))[0];
}

/** Returns a server's last index as a `number`. Only a scenario that starts with huge indexes can lose precision. */
function lastOf({ node, disk }: ServerState): number {
  const last = Math.max(Number(node?.log.lastPosition.index ?? 0n), Number(disk.log.lastPosition.index));
  return Math.min(last, Number.MAX_SAFE_INTEGER - 1);
}

/** The logs side by side. The window ends at `to`, or with the longest log. */
export function logTable(
  servers: readonly ServerState[],
  next: ReadonlyMap<string, number>,
  width: number,
  to?: number,
): LogTable {
  const leader = currentLeader(servers);
  const last = Math.max(0, ...servers.map(lastOf));
  const end = Math.min(to ?? last, last);
  const from = Math.max(1, end - width + 1);
  const rows = servers.map((server) => ({
    ...row(server, leader, next, from, end),
    witnessed: server.isWitness && witnessed(server, servers, from, end),
  }));
  return { rows, from, to: end, last };
}

function witnessed(witness: ServerState, servers: readonly ServerState[], from: number, to: number): WitnessMarks {
  const { term, index } = witness.disk.log.lastPosition;
  const leader = servers.find(({ id }) => id === witness.alone);
  const entries = leader?.disk.log.entries;
  const matchIndex = leader?.node?.currentTerm === term ? leader.node.matchIndexes.get(witness.id) : undefined;
  const indexes = Array.from({ length: Math.max(0, to - from + 1) }, (_, at) => from + at);
  const counted = indexes.filter(
    (shownIndex) =>
      shownIndex > index && shownIndex <= (matchIndex ?? shownIndex) && entries?.getTerm(BigInt(shownIndex)) === term,
  );
  return { term, index, label: witnessLabel(witness), counted };
}

function row(
  server: ServerState,
  leader: ServerState | undefined,
  next: ReadonlyMap<string, number>,
  from: number,
  to: number,
): Omit<Row, "witnessed"> {
  const { node, disk } = server;
  const log = (node ?? disk).log;
  const commit = Number(node?.commitIndex ?? 0n);
  const isLeader = server.id === leader?.id;
  const match = leader?.node?.matchIndexes.get(server.id);
  const sent = isLeader ? undefined : next.get(`${leader?.id}>${server.id}`);
  const cells = new Map<number, Cell>();
  for (let index = from; index <= to; index += 1) {
    const cell = cellAt(server, leader, index, commit);
    if (cell !== undefined) cells.set(index, cell);
  }
  return {
    id: Number(server.id),
    isUp: node !== undefined,
    isLeader,
    snapshot: server.isWitness ? 0 : Number(log.snapshotPosition.index),
    last: Number(log.lastPosition.index),
    commit,
    match: isLeader || match === undefined ? undefined : Number(match),
    next: sent && Math.max(sent, Number(match ?? 0n) + 1),
    cells,
  };
}

function cellAt(
  { node, disk }: ServerState,
  leader: ServerState | undefined,
  index: number,
  commit: number,
): Cell | undefined {
  const at = BigInt(index);
  const memory = (node ?? disk).log.entries;
  const isInMemory = memory.getEntry(at) !== undefined;
  const entries = isInMemory ? memory : disk.log.entries;
  const entry = entries.getEntry(at);
  const term = entries.getTerm(at);
  if (entry === undefined || term === undefined) return undefined;
  // A deposed leader cannot overwrite an entry of a later term.
  const leaderLog = leader?.node !== undefined && term <= leader.node.currentTerm ? leader.node.log : undefined;
  const leaderTerm = leaderLog?.entries.getEntry(at) === undefined ? undefined : leaderLog.entries.getTerm(at);
  // A leader has entries, so an empty log is one that a recording does not tell.
  const isBeyond = leaderLog !== undefined && leaderLog.lastPosition.index > 0n && at > leaderLog.lastPosition.index;
  return {
    index,
    term: Number(term),
    kind: entry.type,
    text: entryText(entry),
    voters: entry.type === "clusterConfig" ? votersOf(entry.config) : [],
    isCommitted: index <= commit,
    isUnstored: isInMemory && disk.log.entries.getTerm(at) !== term,
    isDivergent: leaderLog !== undefined && (isBeyond || (leaderTerm !== undefined && leaderTerm !== term)),
    isDropped: !isInMemory,
  };
}

function votersOf({ voters, newVoters }: ClusterConfig): string[] {
  const lists = [[...voters], [...newVoters]].filter((ids) => ids.length > 0);
  return lists.map((ids) =>
    ids.length > 2 && Number(ids.at(-1)! - ids[0]!) < ids.length ? `${ids[0]}–${ids.at(-1)}` : ids.join(),
  );
}

/** A cell in words. */
export function cellText(cell: Cell, command: string | undefined): string {
  const facts = [
    `${cell.term}/${cell.index}: ${command ?? cell.text}`,
    cell.isCommitted ? "committed" : "not known to be committed",
  ];
  if (cell.isUnstored) facts.push("not on disk yet");
  if (cell.isDivergent) facts.push("differs from the leader's entry");
  if (cell.isDropped) facts.push("dropped, still on disk");
  return facts.join("; ");
}

/** An entry in words. */
export function entryText(entry: LogEntry): string {
  switch (entry.type) {
    case "command":
      return "a command";
    case "term":
      return `the start of term ${entry.term}`;
    case "clusterConfig":
      return "a configuration";
  }
}
