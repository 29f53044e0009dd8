// The scenarios that released versions of `Cluster` have written.
import assert from "node:assert/strict";
import test from "node:test";
import { Cluster } from "raftbare/simulator";
import { SECOND, toJson } from "./cluster-runs.mjs";
import { readReleased } from "./released.mjs";

test("after `#: resume`, a held message continues from where it stopped", () => {
  const script = readReleased("0.1.9", "resume.txt").toString();
  const cluster = Cluster.fromScript(script);
  assert.deepEqual(
    cluster.snapshot().messages.map(({ to, text, sentAt, arrivesAt }) => ({ to, text, sentAt, arrivesAt })),
    JSON.parse(readReleased("0.1.9", "resume.messages.txt")),
  );
  assert.equal(cluster.toScript(), script);
});

/** The part of `value` that has a counterpart in `old`. Lists keep their length. */
function withFieldsOf(old, value) {
  if (Array.isArray(value)) return value.map((element, at) => withFieldsOf(old?.[at], element));
  if (!(old instanceof Object && value instanceof Object)) return value;
  return Object.fromEntries(Object.keys(old).map((key) => [key, withFieldsOf(old[key], value[key])]));
}

test("scripts of 0.1.8 keep their meaning and timing, up to a second past their end", () => {
  const scenarios = JSON.parse(readReleased("0.1.8", "scenarios.json.gz"));
  for (const { script, time, snapshots, continuedScript } of scenarios) {
    const cluster = Cluster.fromScript(script);
    assert.equal(cluster.time, time);
    for (const [part, expected] of snapshots.entries()) {
      const snapshot = cluster.seek(((time + SECOND) * part) / (snapshots.length - 1)).snapshot();
      assert.deepEqual(withFieldsOf(expected, JSON.parse(toJson(snapshot))), expected);
    }
    assert.ok(cluster.toScript().startsWith(continuedScript));
  }
  const scripts = scenarios.map(({ script }) => script).join("");
  for (const verb of ["hold", "release", "start", "options", "#: arrive"])
    assert.ok(scripts.includes(`\n${verb} `), verb);
});
