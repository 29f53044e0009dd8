import { readFileSync } from "node:fs";
import { join } from "node:path";
import { newCluster } from "../src/engine/new-cluster.js";
import type { ClusterOptions } from "raftbare/simulator";
import { Run } from "../src/engine/run.js";
import { decode, linesOf } from "../src/engine/text.js";
import type { Timeline } from "../src/engine/timeline.js";
import type { Frame } from "../src/model/space-time.js";

/** The repository's `tests` directory. `cargo xtask` runs a copy of these sources, so it passes the root. */
export const TESTS = join(process.env.RAFTBARE_ROOT ?? "../..", "tests");

/** Reads a file below {@link TESTS}, with its line ends normalized. */
export function fileText(path: string): string {
  return linesOf(decode(readFileSync(join(TESTS, path)))).join("\n");
}

/** A cluster that has run for `time` microseconds. */
export function runningCluster(size: number, time = 0, options: Partial<ClusterOptions> = {}): Run {
  const run = new Run();
  run.act(newCluster(size, options));
  run.runTo(time);
  return run;
}

/** Everything that is visible of a moment. */
export function visibleState({ moment }: Run): unknown {
  const { world, outline, flights, timers, work, requests, notes, executed, now, lines } = moment;
  return structuredClone({
    servers: world.servers.map((server) => ({
      ...server,
      node: String(server.node?.log),
      disk: String(server.disk.log),
    })),
    outline,
    flights: [...flights.values()].map(({ payload: _, ...flight }) => flight),
    timers,
    work,
    requests,
    notes,
    executed,
    now,
    lines,
  });
}

/** The nodes in the leader role, including stale leaders. */
export function leaders({ moment }: Run): number[] {
  return [...moment.outline].filter(([, node]) => node?.role === "leader").map(([id]) => id);
}

/** A frame of the space-time diagram that starts at time 0. `part` overrides its fields. */
export function frameOf(run: Timeline, part: Partial<Frame> = {}): Frame {
  const nodes = run.servers.map(({ id }) => Number(id));
  const { now } = run.moment;
  return {
    from: 0,
    usPerPixel: 1_000,
    width: 800,
    height: 600,
    now,
    nodes,
    hidden: new Set(),
    hiddenKinds: new Set(),
    ...part,
  };
}
