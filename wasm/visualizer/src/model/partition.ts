// The simulator drops a message on a cut link as soon as it is sent, so the message is never in flight. The stage
// (the cluster view) takes it from the trace instead, and draws it from its sender up to the partition.

import { clientLatency } from "../engine/client.js";
import type { Timeline } from "../engine/timeline.js";
import type { Coordinates } from "./geometry.js";
import { type Layout, rowY } from "./layout.js";
import { laneOf, port } from "./traffic.js";

/** A message that a partition has dropped. */
export interface BlockedMessage {
  readonly from: number;
  readonly to: number;

  /** The message in the notation of scenarios. */
  readonly text: string;

  /** Its progress from the sender to the partition, from 0 to 1. */
  readonly progress: number;
}

/** Longer than the default heartbeat interval, so that a paused stage always shows what a leader cannot deliver. */
const SHOWN_US = 60_000;

/** The distance from the partition at which a message stops, so that it does not cover the cross there. */
const STOP_DISTANCE = 19;

/** The newest blocked messages of each node: one to the nearest row above it, and one to the nearest row below it. */
export function blockedMessages(timeline: Timeline): BlockedMessage[] {
  const { trace, moment } = timeline;
  const shown = new Map<string, BlockedMessage>();
  const end = trace.countOfLines(moment.lines);
  for (let row = trace.countUntil(moment.now - SHOWN_US); row < end; row += 1) {
    const send = trace.kind(row) === "drop" ? trace.pair(row) : undefined;
    if (send === undefined || trace.line(send) !== trace.line(row)) continue;

    const from = trace.node(send);
    const to = trace.to(send)!;
    const direction = `${from} ${to < from ? "up" : "down"}`;
    const nearest = shown.get(direction)?.to ?? to;
    if (!timeline.isCut(from, to) || Math.abs(to - from) > Math.abs(nearest - from)) continue;

    const progress = Math.min(1, (moment.now - trace.at(send)) / Math.max(1, clientLatency(moment)));
    shown.set(direction, { from, to, text: trace.text(send), progress });
  }
  return [...shown.values()];
}

/**
 * The path of a blocked message: left from its sender, then up or down to the edge of its receiver's row. `position` is
 * the centre of its token, which stays clear of the nodes.
 */
export function blockedRoute(
  layout: Layout,
  fromRow: number,
  toRow: number,
  progress: number,
  tokenWidth: number,
): Record<"start" | "end" | "position", Coordinates> {
  const { left, right } = laneOf(layout);
  const direction = Math.sign(toRow - fromRow);
  const start = port(layout, fromRow, true);
  // Messages from the two sides end at different places, or they would look like one line across the partition.
  const x = left + (right - left) * (direction > 0 ? 0.42 : 0.75);
  const end = { x, y: rowY(layout, toRow) - (direction * layout.rowHeight) / 2 };

  const width = start.x - x;
  const distance = progress * (width + Math.abs(end.y - start.y) - STOP_DISTANCE);
  const position = {
    x: Math.min(right - tokenWidth / 2, Math.max(x, start.x - distance)),
    y: start.y + direction * Math.max(0, distance - width),
  };
  return { start, end, position };
}

/** Names the peers that a node cannot hear. Beside the longest role, a narrow stage has room for 12 characters. */
export function partitionLabel(peers: readonly number[], clusterSize: number, isNarrow: boolean): string {
  if (peers.length > 1 && peers.length === clusterSize - 1) return isNarrow ? "cut off" : "cut off from all";
  if (!isNarrow) return `cut off from ${peers.join(", ")}`;
  if (peers.length <= 2) return `cut from ${peers.join(",")}`;
  return peers.length <= 4 ? `cut: ${peers.join(",")}` : `${peers.length} links cut`;
}
