import { type Cluster, formatPosition } from "raftbare/simulator";
import type { Commands } from "./commands.js";
import type { Moment } from "./moment.js";

/** A command on its way from the client to a node. */
export interface Outgoing {
  readonly to: number;
  readonly command: string;
  readonly arrivesAt: number;
}

/** Values begin above most node IDs and terms, so that nobody confuses them. */
const FIRST_VALUE = 7;

/** The time that a command takes from the client to a node, and an answer back. */
export function clientLatency({ settings }: Pick<Moment, "settings">): number {
  return settings.latency[1];
}

/** Commands that set `x` to the values after the newest of the earlier commands. */
export function nextCommands(earlier: Iterable<string>, count: number): string[] {
  const [, last] = /^x = (\d{1,9})$/.exec([...earlier].at(-1) ?? "") ?? [];
  const first = last === undefined ? FIRST_VALUE : Number(last) + 1;
  return Array.from({ length: count }, (_, at) => `x = ${first + at}`);
}

/** Proposes commands together, and records their texts. */
export function propose(cluster: Cluster<unknown>, node: number, commands: readonly string[]): void {
  const details = cluster.act(`propose ${node} ${commands.length}`)?.played.details;
  const first = details?.find((event) => event.type === "answered")?.positions[0];
  if (first === undefined || first.index === 0n) return;
  for (const [at, command] of commands.entries()) {
    const position = formatPosition({ term: first.term, index: first.index + BigInt(at) });
    cluster.act(`#: command ${position} ${encodeURIComponent(command)}`);
  }
}

/** How the stage names a read that has no result. */
export const READ_LABEL = "read x";

/**
 * The read that a line starts. `read 1` calls `read_index`, and `show 1` takes the node's state as it is. Scenarios
 * without the texts of commands have no value to read, and use `show` only for its output.
 */
export function parseRead(line: string, commands: Commands): { node: number; usesReadIndex: boolean } | undefined {
  const [, verb, node] = /^(read|show) (\d+)$/.exec(line) ?? [];
  if (verb === undefined || (verb === "show" && commands.size === 0)) return undefined;
  return { node: Number(node), usesReadIndex: verb === "read" };
}

/**
 * The requests that the client has sent and that arrive later in the known history. Of a batch, only the first command.
 */
export function knownOutgoing({ history, state }: Cluster<unknown>): Outgoing[] {
  const outgoing: Outgoing[] = [];
  const end = history.countUntil(state.now + clientLatency(state));
  for (let line = state.lines; line < end; line += 1) {
    const read = parseRead(history.line(line), state.commands);
    if (read !== undefined) outgoing.push({ to: read.node, command: READ_LABEL, arrivesAt: history.at(line) });
    const [, to] = /^propose (\d+)/.exec(history.line(line)) ?? [];
    if (to === undefined || line + 1 === end) continue;
    const [, encoded] = /^#: command \S+ (\S+)/.exec(history.line(line + 1)) ?? [];
    if (encoded === undefined) continue;
    outgoing.push({ to: Number(to), command: decodeURIComponent(encoded), arrivesAt: history.at(line) });
  }
  return outgoing;
}

/** Records the commands that a node has committed, because a snapshot no longer shows them. */
export function recordCommitted(moment: Moment, id: number): void {
  const known = moment.committed.at(-1)?.index ?? 0;
  const commit = Number(moment.outline.get(id)?.commitIndex ?? 0n);
  const open = [...moment.commands].flatMap(([position, command]) => {
    const [term = 0, index = 0] = position.split("/").map(Number);
    return Number.isSafeInteger(index) && index > known && index <= commit ? [{ term, index, command }] : [];
  });
  if (open.length === 0) return;
  const { entries } = moment.world.server(BigInt(id))!.node!.log;
  const committed = open.filter(({ term, index }) => Number(entries.getTerm(BigInt(index))) === term);
  moment.committed = [...moment.committed, ...committed.sort((one, other) => one.index - other.index)];
}

/** The last command up to an index: the value of a node that has applied its log that far. */
export function valueAt({ committed }: Pick<Moment, "committed">, applied: bigint): string | undefined {
  return committed.findLast(({ index }) => index <= applied)?.command;
}
