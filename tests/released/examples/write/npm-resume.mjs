// Writes a scenario that ends with the release of a held message, and the messages that are then in flight. Run it like
// `npm.mjs`.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Cluster } from "raftbare/simulator";

const cluster = new Cluster({ nodes: 3, seed: 7 });
while (cluster.snapshot().messages.length === 0) cluster.step();
cluster.runUntil(cluster.time + 4_000);
const [{ id }] = cluster.snapshot().messages;
cluster.hold(id);
cluster.runUntil(cluster.time + 30_000);
cluster.release(id);

const messages = cluster
  .snapshot()
  .messages.map(({ to, text, sentAt, arrivesAt }) => ({ to, text, sentAt, arrivesAt }));
writeFileSync(join(process.argv[2], "resume.txt"), cluster.toScript());
writeFileSync(join(process.argv[2], "resume.messages.txt"), `${JSON.stringify(messages)}\n`);
