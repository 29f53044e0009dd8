// The client of a simulated run. All that it does is in the lines of the run, so links, files and rewinds have it:
//
//   #: client propose 2 x%3D8   sends commands to node 2. They arrive with the line `propose 2 1`
//   #: client read 2            sends a read. It arrives with the line `read 2`; likewise `show`
//   #: client lost              the oldest request arrives at a node that is down
//   #: client refused x%3D8     names the commands that the line before has proposed in vain

import { type Cluster, formatPosition } from "raftbare/simulator";
import type { Commands } from "./commands.js";
import type { Moment, Outgoing } from "./moment.js";

/** Values begin above most node IDs and terms, so that nobody confuses them. */
export const FIRST_VALUE = 7;

/** The time that a command takes from the client to a node, and an answer back. */
export function clientLatency({ settings }: Pick<Moment, "settings">): number {
  return settings.latency[1];
}

/** The line with which the client sends a request. */
export function sendingLine(verb: Outgoing["verb"], to: number, commands: readonly string[] = []): string {
  return ["#: client", verb, to, ...commands.map(encodeURIComponent)].join(" ");
}

/** The line with which a request reaches a running node. */
export function arrivalLine({ verb, to, commands }: Outgoing): string {
  return verb === "propose" ? `propose ${to} ${commands.length}` : `${verb} ${to}`;
}

/** Whether a line only names the commands of the line before it. No moment lies between the two. */
export function isNaming(line: string): boolean {
  return /^#: (command|client refused) /.test(line);
}

/** Lets the oldest request arrive at its time. */
export function deliver(cluster: Cluster<unknown>, request: Outgoing): void {
  const at = Math.max(request.arrivesAt, cluster.time);
  if (cluster.state.outline.get(request.to) === undefined) cluster.act("#: client lost", at);
  else if (request.verb === "propose") propose(cluster, request.to, request.commands, at);
  else cluster.act(arrivalLine(request), at);
}

/** Proposes commands together, and records their texts. */
export function propose(cluster: Cluster<unknown>, node: number, commands: readonly string[], at?: number): void {
  const details = cluster.act(`propose ${node} ${commands.length}`, at)?.played.details;
  const first = details?.find((event) => event.type === "answered")?.positions[0];
  const texts = commands.map(encodeURIComponent);
  if (first === undefined || first.index === 0n) return void cluster.act(`#: client refused ${texts.join(" ")}`);
  for (const [offset, text] of texts.entries()) {
    const position = formatPosition({ term: first.term, index: first.index + BigInt(offset) });
    cluster.act(`#: command ${position} ${text}`);
  }
}

/** How the stage names a read that has no result. */
export const READ_LABEL = "read x";

/** How the stage names a request on its way. Of a batch, it names the first command. */
export function outgoingLabel({ commands }: Outgoing): string {
  return commands[0] ?? READ_LABEL;
}

/**
 * The read that a line starts. `read 1` calls `read_index`, and `show 1` takes the node's state as it is. Scenarios
 * without the texts of commands have no value to read, and use `show` only for its output.
 */
export function parseRead(line: string, commands: Commands): { node: number; usesReadIndex: boolean } | undefined {
  const [, verb, node] = /^(read|show) (\d+)$/.exec(line) ?? [];
  if (verb === undefined || (verb === "show" && commands.size === 0)) return undefined;
  return { node: Number(node), usesReadIndex: verb === "read" };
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
