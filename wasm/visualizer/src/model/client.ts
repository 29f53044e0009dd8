import { formatPosition } from "raftbare/simulator";
import { READ_LABEL, clientLatency, outgoingLabel } from "../engine/client.js";
import type { Read, Request } from "../engine/moment.js";
import type { VisibleMoment } from "../engine/timeline.js";

/** A command or read as the client knows it. */
export interface Call {
  readonly node: number;
  readonly command: string;
  readonly outcome: "waiting" | "done" | "stale" | "failed" | "unknown";
}

/** A request or response between the client (share 0) and a node (share 1). */
export interface ClientMessage {
  readonly node: number;
  readonly share: number;
  readonly text: string;
  readonly kind: "command" | "done" | "stale" | "failed";
}

/** The number of calls that fit beside the client on a phone. */
const SHOWN = 3;

const OUTCOMES = {
  "in-progress": "waiting",
  committed: "done",
  rejected: "failed",
  refused: "failed",
  unknown: "unknown",
  lost: "unknown",
} as const satisfies Record<Request["status"], Call["outcome"]>;

/** A call as its node knows it. The client learns the outcome one trip after `since`. */
interface ReceivedCall extends Call {
  readonly number: number;
  readonly since: number;
  /** The text of the response. */
  readonly response: string;
  /** The label of the call once the client has the response. */
  readonly result: string;
}

/** The text of a request's command, or else its kind. */
export function requestLabel({ kind, position, command }: Request, { commands }: VisibleMoment): string {
  return command ?? (position && commands.get(formatPosition(position))) ?? kind;
}

function ofCommand(request: Request, moment: VisibleMoment): ReceivedCall {
  const { number, node, status, since } = request;
  const command = requestLabel(request, moment);
  const outcome = OUTCOMES[status];
  return { number, node, since, command, outcome, response: outcome, result: command };
}

function ofRead({ number, node, status, value, since }: Read): ReceivedCall {
  const result = value?.replace("x = ", "read ") ?? READ_LABEL;
  const response = status === "stale" && value !== undefined ? `stale: ${value}` : (value ?? status);
  return { number, node, since, command: READ_LABEL, outcome: status, response, result };
}

/** The newest calls of the client, in the order in which it made them, and its requests and responses in flight. */
export function clientView(moment: VisibleMoment): { calls: Call[]; inFlight: ClientMessage[] } {
  const { now, outgoing, requests, reads, outline } = moment;
  const trip = Math.max(1, clientLatency(moment));
  const calls: Call[] = [];
  const inFlight: ClientMessage[] = [];
  const writes = requests.filter(({ kind }) => kind === "command").slice(-SHOWN);
  const received = [...writes.map((request) => ofCommand(request, moment)), ...reads.map(ofRead)];
  received.sort((one, other) => one.number - other.number);
  for (const { node, command, outcome, since, response, result } of received.slice(-SHOWN)) {
    const isAnswered = outcome !== "waiting" && outcome !== "unknown";
    const isTravelling = isAnswered && now < since + trip;
    // No log entry shows which node has answered a read, so its response stays for a while after it has arrived.
    const lingers = command === READ_LABEL && outgoing.length === 0 && now < since + 2 * trip;
    if (isAnswered && (isTravelling || lingers)) {
      inFlight.push({ node, share: Math.max(0, 1 - (now - since) / trip), text: response, kind: outcome });
    }
    calls.push(isTravelling ? { node, command, outcome: "waiting" } : { node, command: result, outcome });
  }
  for (const request of outgoing) {
    const { to: node, sentAt, arrivesAt } = request;
    const command = outgoingLabel(request);
    const share = Math.min(1, (now - sentAt) / Math.max(1, arrivesAt - sentAt));
    if (outline.has(node)) inFlight.push({ node, share, text: command, kind: "command" });
    calls.push({ node, command, outcome: "waiting" });
  }
  return { calls: calls.slice(-SHOWN), inFlight };
}
