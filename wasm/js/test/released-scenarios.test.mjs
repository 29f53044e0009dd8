// The scenarios that released versions of `Cluster` have written.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { Cluster } from "raftbare/simulator";

const read = (path) => readFileSync(join(process.env.RAFTBARE_ROOT, "tests/released", path), "utf8");

test("after `#: resume`, a held message continues from where it stopped", () => {
  const script = read("0.1.9/npm/resume.txt");
  const cluster = Cluster.fromScript(script);
  assert.deepEqual(
    cluster.snapshot().messages.map(({ to, text, sentAt, arrivesAt }) => ({ to, text, sentAt, arrivesAt })),
    JSON.parse(read("0.1.9/npm/resume.messages.txt")),
  );
  assert.equal(cluster.toScript(), script);
});
