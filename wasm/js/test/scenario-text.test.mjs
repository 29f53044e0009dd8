// The simulators play all of a scenario, or refuse it.
import assert from "node:assert/strict";
import test from "node:test";
import { Cluster, ScriptWorld } from "raftbare/simulator";

const SCRIPT = "start 1,2,3\ncreate 1 {1,2,3}\nsettle\nexpect 2 leader";
const PLAYERS = {
  "ScriptWorld.play": (text) => ScriptWorld.play(text).failure?.violation,
  "ScriptWorld.step": (text) => new ScriptWorld().step(text).failure?.violation,
  "Cluster.fromScript": (text) => Cluster.fromScript(text).broken[0],
};

for (const [name, play] of Object.entries(PLAYERS)) {
  test(`${name} refuses an indented verb or directive`, () => {
    for (const text of [`\n${SCRIPT}`.replaceAll("\n", "\n    "), "start 1\n  Expect 1 leader", "start 1\n  #: seed 5"])
      assert.throws(() => play(text), { name: "SyntaxError", message: "line 2: remove the space before the verb" });
  });

  test(`${name} plays a script with its output, indented comments, and any end of line`, () => {
    const { text } = ScriptWorld.play(SCRIPT);
    for (const end of ["\n", "\r\n", "\r"])
      assert.match(play(`# An election.\n  # Node 1 wins.\n${text}  `.replaceAll("\n", end)).detail, /leader/);
  });
}

test("nothing can be expected of no nodes", () => {
  assert.match(ScriptWorld.play("expect * leader").failure.violation.detail, /no node was started/);
});

test("a cluster skips no part of a line, and no setting", () => {
  assert.throws(() => Cluster.fromScript("#: at 5 000\nstart 1"), /line 1: no time/);
  assert.equal(Cluster.fromScript("#:at 7\nstart 1\nstart 2").history.at(1), 7);
  assert.deepEqual([...Cluster.fromScript("#: command 1/4 x = 1").state.commands.values()], ["x = 1"]);
  assert.equal(new Cluster({ nodes: 0, seed: 5 }).state.settings.seed, 5);
  assert.throws(() => new Cluster({ nodes: 0, sede: 5 }), /there is no setting sede/);
});

test("a script that doubles its messages is refused, and its world stays usable", () => {
  const world = new ScriptWorld();
  const { line, violation } = world.step(`start 1,2\ncreate 1 {1,2}\n${"duplicate\n".repeat(40)}`).failure;
  assert.deepEqual([line, world.outline(1n << 20n).inFlight.length], [19, 65_536]);
  assert.match(violation.detail, /more than 100000 messages would be in flight/);
  assert.equal(world.step("lose\nexpect 1 candidate").failure, undefined);
});
