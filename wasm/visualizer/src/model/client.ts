import { formatPosition } from "raftbare/simulator";
import { type Outgoing, tripTime } from "../engine/client.js";
import type { Request } from "../engine/moment.js";
import type { Shown } from "../engine/timeline.js";

/** A command as the client knows it. */
export interface Call {
  readonly node: number;
  readonly command: string;
  readonly outcome: "waiting" | "done" | "failed" | "unknown";
}

/** A command or an answer between the client (share 0) and a node (share 1). */
export interface Parcel {
  readonly node: number;
  readonly share: number;
  readonly text: string;
  readonly kind: "command" | "done" | "failed";
}

const SHOWN = 3;

const OUTCOMES = {
  "in-progress": "waiting",
  committed: "done",
  rejected: "failed",
  refused: "failed",
  unknown: "unknown",
} as const satisfies Record<Request["status"], Call["outcome"]>;

/** The newest calls of the client, the newest first, and the parcels on their way. */
export function clientView(moment: Shown, outgoing: readonly Outgoing[]): { calls: Call[]; travelling: Parcel[] } {
  const { now, requests, commands, outline } = moment;
  const trip = Math.max(1, tripTime(moment));
  const calls: Call[] = [];
  const travelling: Parcel[] = [];
  for (const { node, position, status, since } of requests.filter(({ kind }) => kind === "command").slice(-SHOWN)) {
    const outcome = OUTCOMES[status];
    const isOnItsWay = (outcome === "done" || outcome === "failed") && now < since + trip;
    if (isOnItsWay) travelling.push({ node, share: 1 - (now - since) / trip, text: outcome, kind: outcome });
    const command = (position && commands.get(formatPosition(position))) ?? "command";
    calls.push({ node, command, outcome: isOnItsWay ? "waiting" : outcome });
  }
  for (const { to: node, command, arrivesAt } of outgoing.filter(({ to }) => outline.has(to))) {
    travelling.push({ node, share: 1 - (arrivesAt - now) / trip, text: command, kind: "command" });
    calls.push({ node, command, outcome: "waiting" });
  }
  return { calls: calls.slice(-SHOWN).reverse(), travelling };
}
