// The same seed gives the same trace, to the nanosecond.
import assert from "node:assert/strict";
import { test } from "node:test";
import { bootstrapped } from "./image.js";

/** The traffic on all wires and consoles, in a run with many events. */
function trace(seed: number): string {
  const cluster = bootstrapped(3, seed);
  for (const cable of cluster.cables) cable.bitErrorRate = 1e-4;
  cluster.put("k", "1");
  const leader = cluster.leader();
  leader.type("put k 2");
  cluster.tear(leader, "program");
  cluster.put("k", "3");
  cluster.powerOn(leader);
  cluster.catchUp(leader);
  return cluster.checker.trace();
}

test("the trace of a seed is the same twice, and another one for another seed", (t) => {
  const first = trace(41);
  t.diagnostic(`trace of seed 41: ${first}`);
  assert.equal(trace(41), first);
  assert.notEqual(trace(42), first);
});
