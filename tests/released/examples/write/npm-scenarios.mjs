// @ts-check
// Writes the scripts of five random runs of a `Cluster`, each with 21 snapshots up to a second past its end. Run it like
// `npm.mjs`.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { Cluster } from "raftbare/simulator";
import { SECOND, attempt, randomRun, toJson } from "./cluster-runs.mjs";

/** After some of these calls, release 0.1.8 cannot read its own script. */
const LEFT_OUT = ["play", "act", "seekLine"];

/** @param {number} seed */
function scenario(seed) {
  const { cluster, nextCall } = randomRun(seed);
  for (let count = 0; count < 120; count += 1) {
    const [name, args] = nextCall();
    if (!LEFT_OUT.includes(name)) attempt(() => Reflect.get(cluster, name).apply(cluster, args));
  }
  const script = cluster.toScript();
  const played = Cluster.fromScript(script);
  const { time } = played;
  // Only the first snapshot of a cluster is reliable in release 0.1.8, so each one is that of a fork.
  const snapshots = Array.from({ length: 21 }, (_, part) =>
    played
      .seek(((time + SECOND) * part) / 20)
      .fork()
      .snapshot(),
  );
  return { script, time, snapshots, continuedScript: played.toScript() };
}

const json = toJson([1, 2, 3, 4, 5].map(scenario));
writeFileSync(join(process.argv[2] ?? ".", "scenarios.json.gz"), gzipSync(json, { level: 9 }));
