import { type Action, LogPosition, formatAction, formatPosition } from "raftbare/simulator";
import type { Done, Moment, NodeEvent, Request } from "./moment.js";
import { newest, note } from "./notes.js";
import { isAlone, isWitnessed } from "./witness.js";

/** How many of each kind are kept: the timeline has older ones. */
const MOST_DONE = 24;
const MOST_REQUESTS = 40;
const MOST_EVENTS = 12;

/** Actions that were executed, or left out. */
export function noteDone(moment: Moment, id: number, actions: readonly Action[], isSkipped: boolean): void {
  for (const action of actions) {
    moment.counts.done += 1;
    const { now: at, lines: line } = moment;
    const done: Done = { number: moment.counts.done, at, line, text: formatAction(action), isSkipped };
    moment.done.set(id, newest(moment.done.get(id) ?? [], done, MOST_DONE));
  }
}

/** A node with the option `events` has reported an event. */
export function noteEvent(moment: Moment, id: number, text: string): void {
  const event: NodeEvent = { at: moment.now, line: moment.lines, text };
  moment.nodeEvents.set(id, newest(moment.nodeEvents.get(id) ?? [], event, MOST_EVENTS));
  note(moment, "event", [id], `${id} reports: ${text}.`);
}

/** A node has answered: where it has put a proposal, or that it takes none. */
export function noteRequest(moment: Moment, line: string, node: number, ends: readonly LogPosition[]): void {
  const verb = line.split(" ", 1)[0];
  if (verb !== "propose" && verb !== "config") return;
  for (const position of positions(ends)) {
    moment.counts.requests += 1;
    const request: Request = {
      number: moment.counts.requests,
      kind: verb === "config" ? "config" : "command",
      node,
      at: moment.now,
      position,
      status: position === undefined ? "refused" : "in-progress",
      since: moment.now,
    };
    moment.requests = newest(moment.requests, request, MOST_REQUESTS);
  }
  if (ends.some(LogPosition.isInvalid)) refused(moment, node, verb);
}

function refused(moment: Moment, node: number, verb: string): void {
  const state = moment.outline.get(node);
  const leader = state?.leaderId;
  const why =
    state?.role === "leader"
      ? `${verb === "config" ? "another change" : "a leadership transfer"} is in progress`
      : leader === undefined
        ? "it is not the leader, and knows of none"
        : `the leader is ${leader}`;
  note(moment, "client", [node], `${node} rejects the ${verb === "config" ? "change" : "command"}: ${why}.`);
}

/** All positions from the first to the last one. */
function positions([first, last = first]: readonly LogPosition[]): (Request["position"] | undefined)[] {
  if (first === undefined || last === undefined || LogPosition.isInvalid(last)) return [undefined];
  const { term, index } = first;
  return Array.from({ length: Number(last.index - index) + 1 }, (_, at) => ({ term, index: index + BigInt(at) }));
}

/** Asks again what has become of requests whose node has moved on. */
export function refreshRequests(moment: Moment, before: Moment["outline"]): void {
  const hasMoved = (id: number): boolean => {
    const [then, now] = [before.get(id), moment.outline.get(id)];
    return then?.commitIndex !== now?.commitIndex || then?.currentTerm !== now?.currentTerm;
  };
  if (!moment.requests.some(({ node, position }) => position !== undefined && hasMoved(node))) return;
  const ended: Request[] = [];
  moment.requests = moment.requests.map((request) => {
    const { node, position, status } = request;
    const isOver = status === "committed" || status === "rejected" || status === "refused";
    if (position === undefined || isOver || !hasMoved(node)) return request;
    const now = moment.world.getCommitStatus(BigInt(node), position);
    if (now === status) return request;
    const moved = { ...request, status: now, since: moment.now };
    ended.push(moved);
    return moved;
  });
  for (const status of ["committed", "rejected"] as const) {
    for (const kind of ["command", "config"] as const) {
      noteStatus(
        moment,
        status,
        kind,
        ended.filter((request) => request.status === status && request.kind === kind),
      );
    }
  }
}

function noteStatus(
  moment: Moment,
  status: "committed" | "rejected",
  kind: Request["kind"],
  requests: readonly Request[],
): void {
  const [first, last] = [requests[0], requests.at(-1)];
  if (first === undefined || last === undefined) return;
  const place = ({ position }: Request): string => formatPosition(position!);
  const isOne = first === last;
  const what = kind === "config" ? "The change" : isOne ? "The command" : `${requests.length} commands,`;
  const where = isOne ? `at ${place(first)} is` : `${place(first)} to ${place(last)}, are`;
  const [it, its] = isOne ? ["it", "its"] : ["them", "their"];
  const { term, index } = last.position!;
  const stored = isAlone(moment, term, index)
    ? `a leader that goes on alone has stored ${it}`
    : `a majority has stored ${it}${isWitnessed(moment, term, index) ? `, or ${its} position` : ""}`;
  const why = status === "committed" ? stored : `entries of another leader took ${its} place`;
  note(moment, "client", [first.node], `${what} ${where} ${status}: ${why}.`);
}
