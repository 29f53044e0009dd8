import type { ClusterConfig, Role, ServerState } from "raftbare/simulator";
import { valueAt } from "../engine/client.js";
import type { Shown } from "../engine/timeline.js";
import { MAX_CELLS } from "./layout.js";
import { type Cell, type Row, logTable } from "./log.js";
import { type Membership, membership, presentConfig } from "./majorities.js";
import { refusedBy } from "./storage.js";
import { roleName, witnessLabel } from "./words.js";

export interface StageCell extends Cell {
  /** The text of its command, if that is known. */
  readonly command: string | undefined;
}

/** The disk of a node, where it has something to show. */
export interface DiskLook {
  readonly writes: number;
  readonly isStuck: boolean;
}

/** A node on the stage, as plain data. */
export interface StageRow {
  readonly id: number;
  readonly role: Role | "down";
  /** Its role in words. */
  readonly name: string;
  /** Its term, and the most important other fact. */
  readonly detail: string;
  readonly term: number;
  readonly isPreCandidate: boolean;
  readonly membership: Membership;
  readonly disk: DiskLook | undefined;
  readonly cells: readonly StageCell[];
  /** The last index that its snapshot stands for. */
  readonly snapshot: number;
  readonly last: number;
  /** Of a witness: its one position, and the later indexes for which it counts. */
  readonly witnessed:
    | { readonly term: number; readonly index: number; readonly counted: readonly number[] }
    | undefined;
  /** The last command that it has applied. A recording has no commands, and shows the commit index. */
  readonly value: string | undefined;
}

export interface StageTable {
  readonly rows: readonly StageRow[];
  /** The newest indexes, each with the length of the longest command that a node has there. */
  readonly indexes: readonly { readonly index: number; readonly length: number }[];
}

/** The nodes, each with the newest entries of its log. */
export function stageTable(servers: readonly ServerState[], moment: Shown, isRecording: boolean): StageTable {
  const { rows, from, to } = logTable(servers, moment.next, MAX_CELLS);
  const config = presentConfig(servers);
  const stageRows = servers.map((server, at): StageRow => {
    const { node, disk, isWitness } = server;
    const row = rows[at]!;
    const hasValue = node !== undefined && !isWitness;
    return {
      id: row.id,
      role: node?.role ?? "down",
      name: roleName(node, isWitness),
      detail: isWitness ? witnessLabel(server) : detailOf(server, servers, config),
      term: Number((node ?? disk).currentTerm),
      isPreCandidate: node?.isPreCandidate ?? false,
      membership: membership(config, server.id),
      disk: diskOf(moment, row.id),
      cells: [...row.cells.values()].map((cell) => ({
        ...cell,
        command: moment.commands.get(`${cell.term}/${cell.index}`),
      })),
      snapshot: row.snapshot,
      last: row.last,
      witnessed: witnessedOf(row),
      value: hasValue ? (isRecording ? String(row.commit) : valueAt(moment, server.applied)) : undefined,
    };
  });
  const cells = stageRows.flatMap((row) => row.cells);
  const indexes = Array.from({ length: to - from + 1 }, (_, at) => {
    const lengths = cells.map(({ index, command = "" }) => (index === from + at ? command.length : 0));
    return { index: from + at, length: Math.max(0, ...lengths) };
  });
  return { rows: stageRows, indexes };
}

function witnessedOf({ witnessed }: Row): StageRow["witnessed"] {
  return witnessed && { term: Number(witnessed.term), index: Number(witnessed.index), counted: witnessed.counted };
}

function detailOf(server: ServerState, servers: readonly ServerState[], config: ClusterConfig | undefined): string {
  const { id, node, disk } = server;
  const term = `term ${(node ?? disk).currentTerm}`;
  const part = membership(config, id);
  if (refusedBy(servers, id) !== undefined) return `${term}, rejected`;
  if (part !== "voter") return `${term}, ${part === "stranger" ? "no member" : part}`;
  // A vote only matters until the term has a leader.
  const hasVoted = node?.role === "follower" && node.leaderId === undefined && node.votedFor !== undefined;
  return hasVoted ? `${term}, voted for ${node.votedFor}` : term;
}

function diskOf({ outline, stuck }: Shown, id: number): DiskLook | undefined {
  const node = outline.get(id);
  const isStuck = stuck.has(id);
  return node?.isAsynchronous || isStuck ? { writes: node?.waitingWrites ?? 0, isStuck } : undefined;
}

/** Describes the stage for screen readers. */
export function stageText(rows: readonly StageRow[], isRecording: boolean): string {
  const parts = rows.map(({ id, role, name, term, disk, value }) => {
    if (role === "down") return `${id} is down`;
    const facts = [`${id} is ${name} in term ${term}`];
    if (disk?.writes) facts.push(`${disk.writes} pending ${disk.writes === 1 ? "write" : "writes"}`);
    if (disk?.isStuck) facts.push("its disk frozen");
    if (value !== undefined) facts.push(isRecording ? `committed up to ${value}` : `has ${value}`);
    return facts.join(", ");
  });
  return `The nodes: ${parts.join("; ")}.`;
}
