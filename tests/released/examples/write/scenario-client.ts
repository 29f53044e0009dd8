// Saves a scenario with each form of the directive `#: client`. Copy this file to `test/write.test.ts` of a visualizer with an
// installed package, and run `TO=tests/released/VERSION/scenarios npx vitest run write` there, with an absolute path.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "vitest";
import { sendingLine } from "../src/engine/client.js";
import { scenarioText } from "../src/engine/scenario.js";
import { runningCluster } from "./tools.js";

test("a scenario with a client", () => {
  const run = runningCluster(2, 500_000);
  const runFor = (ms: number) => run.runTo(run.moment.now + ms * 1_000);
  const leader = run.cluster.leader!;
  const follower = 3 - leader;
  run.send(leader, "x = 7", "x = 8");
  run.send(follower, "x = 9");
  runFor(60);
  run.act([sendingLine("read", leader), sendingLine("show", follower)]);
  runFor(60);
  run.send(follower, "x = 10");
  run.cluster.crash(follower);
  runFor(30);
  run.send(leader, "x = 11");
  writeFileSync(join(process.env.TO!, "client.txt"), scenarioText(run));
});
