import { Cluster, type ClusterState } from "raftbare/simulator";
import { type Event, formatEvent, withGrant, withStates } from "./recording.js";
import type { Run } from "./run.js";
import type { Trace } from "./trace.js";

/** How many lines are replayed for one chunk of the text. */
export const CHUNK_LINES = 1_000;

/**
 * Yields the first lines of a run as a recording, in chunks. The lines are replayed to get each node's state after each
 * event.
 */
export function* recordingOf({ history }: Run, lines = history.length): Generator<string> {
  const cluster = new Cluster({ nodes: 0 });
  const shown = new Map<number, string>();
  let chunk = "";
  try {
    for (let index = 0; index < lines; index += 1) {
      const step = cluster.act(history.line(index), history.at(index));
      if (step !== undefined && !step.line.startsWith("#")) {
        for (const { state, ...event } of withStates(step.played.recorded, changes(cluster.state, shown))) {
          chunk += `${formatEvent({ ...event, at: step.at, now: undefined, ...state })}\n`;
        }
      }
      if ((index + 1) % CHUNK_LINES === 0) {
        yield chunk;
        chunk = "";
      }
    }
    yield chunk;
  } finally {
    cluster.free();
  }
}

type State = Pick<Event, "now" | "witness" | "alone">;

/** The nodes whose state differs from the last one in `shown`. */
function changes({ world, witnesses }: Readonly<ClusterState>, shown: Map<number, string>): Map<number, State> {
  const changed = new Map<number, State>();
  for (const now of world.step("show").events) {
    const id = Number(now.split(" ", 1)[0]);
    const witness = witnesses.has(id) || undefined;
    const alone = witness && world.server(BigInt(id))?.alone;
    const text = withGrant(now, alone);
    if (now === `${id} down`) {
      shown.delete(id);
    } else if (shown.get(id) !== text) {
      shown.set(id, text);
      changed.set(id, { now, witness, alone: alone === undefined ? undefined : Number(alone) });
    }
  }
  return changed;
}

/** The parser expression in the first line of a ShiViz file. The second line would separate several runs. */
export const SHIVIZ = String.raw`(?<event>.*)\n(?<host>\S*) (?<clock>{.*})`;

/** The steps of the nodes in the first lines, with a vector clock for each event: a file for ShiViz. */
export function shivizLog(trace: Trace, lines: number, describe: (trace: Trace, row: number) => string): string {
  const log = [SHIVIZ, ""];
  const clocks = new Map<number, Map<number, number>>();
  const sent = new Map<number, ReadonlyMap<number, number>>();
  const end = trace.countOfLines(lines);
  for (let row = 0; row < end; row += 1) {
    const kind = trace.kind(row);
    if (kind === "state") continue;
    const node = trace.node(row);
    const clock = new Map(clocks.get(node));
    const send = kind === "receive" ? trace.pair(row) : undefined;
    for (const [other, count] of (send === undefined ? undefined : sent.get(send)) ?? []) {
      clock.set(other, Math.max(count, clock.get(other) ?? 0));
    }
    clock.set(node, (clocks.get(node)?.get(node) ?? 0) + 1);
    clocks.set(node, clock);
    if (kind === "send") sent.set(row, clock);
    const times = [...clock].map(([host, count]) => `"node${host}":${count}`);
    log.push(`${kind}: ${describe(trace, row)}`, `node${node} {${times.join(",")}}`);
  }
  return `${log.join("\n")}\n`;
}
