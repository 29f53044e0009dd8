import type { ClusterConfig, Role, ServerState } from "raftbare/simulator";
import { valueAt } from "../engine/client.js";
import type { VisibleMoment } from "../engine/timeline.js";
import { MAX_CELLS, type TextLengths } from "./layout.js";
import { type Cell, type Row, logTable } from "./log.js";
import { type Membership, membership, currentConfig, hasMembers } from "./membership.js";
import { refusal } from "./refusal.js";
import { refusedBy } from "./storage.js";
import { roleName } from "./words.js";

export interface StageCell extends Cell {
  /** The text of its command, if that is known. */
  readonly command: string | undefined;
  /** For an entry that Raft makes for itself, its purpose in two lines. */
  readonly caption: readonly string[];
}

/** The status of a disk that is asynchronous or frozen. Other disks are not drawn. */
export interface DiskStatus {
  readonly writes: number;
  readonly isFrozen: boolean;
}

/** A node on the stage, as plain data. */
export interface StageRow {
  readonly id: number;
  /** A recording can leave the role unknown. */
  readonly role: Role | "down" | "unknown";
  /** Its role in words. */
  readonly name: string;
  /** Its term, and the most important other fact. */
  readonly detail: string;
  readonly term: number;
  readonly isPreCandidate: boolean;
  readonly membership: Membership;
  readonly disk: DiskStatus | undefined;
  readonly cells: readonly StageCell[];
  /** The last index that its snapshot stands for. */
  readonly snapshot: number;
  readonly last: number;
  /** The leader's indexes for this node. */
  readonly progress: { readonly match: number; readonly next: number } | undefined;
  /** For a witness, its stored position, and the later indexes that it acknowledges under a grant. */
  readonly witnessed:
    | { readonly term: number; readonly index: number; readonly label: string; readonly counted: readonly number[] }
    | undefined;
  /** The last command that it has applied. A recording has no commands, and shows the commit index. */
  readonly value: string | undefined;
}

export interface StageTable {
  readonly rows: readonly StageRow[];
  /** The newest indexes. */
  readonly indexes: readonly ({ readonly index: number } & TextLengths)[];
}

/** The nodes, each with the newest entries of its log. A simplified table has only the indexes of commands. */
export function stageTable(
  servers: readonly ServerState[],
  moment: VisibleMoment,
  isRecording: boolean,
  isSimplified = false,
): StageTable {
  const { rows, from, to } = logTable(servers, moment.next, MAX_CELLS);
  const config = currentConfig(servers);
  const stageRows = servers.map((server, at): StageRow => {
    const { node, disk, isWitness } = server;
    const row = rows[at]!;
    const hasValue = node !== undefined && !isWitness;
    const isRoleUnknown = node !== undefined && moment.unknown?.roles.has(row.id) === true;
    const isLogUnknown = moment.unknown?.logs.has(row.id) === true;
    const commit = isLogUnknown ? "?" : String(row.commit);
    return {
      id: row.id,
      role: isRoleUnknown ? "unknown" : (node?.role ?? "down"),
      name: isRoleUnknown ? "unknown" : roleName(node, isWitness),
      detail: isLogUnknown ? unknownDetail(server, moment) : detailOf(server, servers, config, moment),
      term: Number((node ?? disk).currentTerm),
      isPreCandidate: node?.isPreCandidate ?? false,
      membership: moment.unknown === undefined || hasMembers(config) ? membership(config, server.id) : "voter",
      disk: diskOf(moment, row.id),
      cells: [...row.cells.values()].map((cell) => ({
        ...cell,
        command: moment.commands.get(`${cell.term}/${cell.index}`),
        caption: captionOf(cell),
      })),
      snapshot: row.snapshot,
      last: row.last,
      progress: row.next === undefined ? undefined : { match: row.match ?? 0, next: row.next },
      witnessed: witnessedOf(row),
      value: hasValue ? (isRecording ? commit : valueAt(moment, server.applied)) : undefined,
    };
  });
  const cells = stageRows.flatMap((row) => row.cells);
  // Commands without a text show their terms, as in the figures of the paper. The start of a term can then do the same.
  const showsTerms = cells.some(({ kind, command }) => kind === "command" && command === undefined);
  const longest = (texts: readonly string[]): number => Math.max(0, ...texts.map(({ length }) => length));
  const indexes = Array.from({ length: to - from + 1 }, (_, at) => from + at).flatMap((index) => {
    const column = cells.filter((cell) => cell.index === index);
    if (isSimplified && column.length > 0 && column.every(({ kind }) => kind !== "command")) return [];
    const captions = column.flatMap(({ kind, caption }) => (kind === "term" && showsTerms ? [] : caption));
    return [{ index, command: longest(column.map(({ command = "" }) => command)), caption: longest(captions) }];
  });
  return { rows: stageRows, indexes };
}

export function captionOf({ kind, term, voters }: Cell): string[] {
  if (kind === "command") return [];
  return kind === "term" ? ["term", `${term}`] : ["nodes", ...voters].slice(-2);
}

function witnessedOf({ witnessed }: Row): StageRow["witnessed"] {
  return witnessed && { ...witnessed, term: Number(witnessed.term), index: Number(witnessed.index) };
}

function unknownDetail({ id, node, disk }: ServerState, { unknown }: VisibleMoment): string {
  if (unknown?.roles.has(Number(id))) return "not recorded";
  const leader = node?.role === "follower" && unknown?.messages ? node.leaderId : undefined;
  return `term ${disk.currentTerm}, ${leader === undefined ? "log unknown" : `follows ${leader}`}`;
}

function detailOf(
  server: ServerState,
  servers: readonly ServerState[],
  config: ClusterConfig | undefined,
  { unknown }: VisibleMoment,
): string {
  const { id, node, disk } = server;
  const term = `term ${(node ?? disk).currentTerm}`;
  const part = membership(config, id);
  if (refusedBy(servers, id) !== undefined) return `${term}, rejected`;
  if (part !== "voter" && (unknown === undefined || hasMembers(config)))
    return `${term}, ${part === "non-member" ? "not a member" : part}`;
  if (unknown?.votes.has(Number(id))) return term;
  if (server.isWitness) return `${term}, ${disk.votedFor === undefined ? "no vote" : `voted for ${disk.votedFor}`}`;
  const refuses = refusal(server, servers);
  if (refuses !== undefined) return refuses;
  // The vote of a server only matters until the term has a leader.
  const hasVoted = node?.role === "follower" && node.leaderId === undefined && node.votedFor !== undefined;
  return hasVoted ? `${term}, voted for ${node.votedFor}` : term;
}

function diskOf({ outline, stuck }: VisibleMoment, id: number): DiskStatus | undefined {
  const node = outline.get(id);
  const isFrozen = stuck.has(id);
  return node?.isAsynchronous || isFrozen ? { writes: node?.waitingWrites ?? 0, isFrozen } : undefined;
}

/** Describes the stage for screen readers. */
export function stageText(rows: readonly StageRow[], isRecording: boolean): string {
  const parts = rows.map(({ id, role, name, term, disk, value }) => {
    if (role === "down") return `${id} is down`;
    if (role === "unknown") return `the state of ${id} is unknown`;
    const facts = [`${id} is ${name} in term ${term}`];
    if (disk?.writes) facts.push(`${disk.writes} pending ${disk.writes === 1 ? "write" : "writes"}`);
    if (disk?.isFrozen) facts.push("its disk frozen");
    if (value !== undefined && value !== "?") facts.push(isRecording ? `committed up to ${value}` : `has ${value}`);
    return facts.join(", ");
  });
  return `The nodes: ${parts.join("; ")}.`;
}
