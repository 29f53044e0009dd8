// Random calls of all methods of `Cluster`: a snapshot depends only on the run and the moment.
import assert from "node:assert/strict";
import test from "node:test";
import { Cluster, ScriptWorld } from "raftbare/simulator";
import { COUNTER, SECOND, attempt, methodsOf, randomRun } from "./cluster-runs.mjs";
import { seedsUpTo } from "./random.mjs";
import { tool } from "./tools.mjs";

const { freeze } = await tool("immer");
const IS_LONG = process.env.RAFTBARE_LONG !== undefined;

function assertAlike(copy, cluster) {
  assert.deepEqual([copy.snapshot(), copy.observed], [cluster.snapshot(), cluster.observed]);
  copy.free();
}

/**
 * Returns a fork that ends where the cluster's script does: at the present time. A step can be overdue only up to the
 * latest time to which `seekLine` has jumped. Then the script ends at that step, so as not to delay it.
 */
function forkAtScriptEnd(cluster, jumpedTo) {
  const fork = cluster.fork();
  if (cluster.time > jumpedTo) return fork;
  const { lines } = fork.state;
  fork.seekLine(lines);
  fork.seekLine(lines, Math.min(cluster.time, fork.nextAt ?? Infinity));
  return fork;
}

function assertReplays(cluster, jumpedTo) {
  const fork = forkAtScriptEnd(cluster, jumpedTo);
  assertAlike(Cluster.fromScript(cluster.toScript(), COUNTER), fork);
  fork.free();
}

/** Checks that an act has had its effect on the message that it names, and on no other. */
function assertHit(name, id, before, after) {
  const named = ({ messages }) => messages.find((message) => message.id === id);
  const others = ({ messages }) => messages.filter((message) => message.id !== id);
  assert.deepEqual(others(after).slice(0, others(before).length), others(before));
  if (name === "lose" || name === "deliver") return assert.equal(named(after), undefined);
  assert.equal(named(after).isHeld, { hold: true, release: false }[name] ?? named(before).isHeld);
  if (name === "duplicate") assert.equal(others(after).at(-1).text, named(before).text);
}

test("a watched cluster equals its fork, its replay and its past", async (t) => {
  t.mock.method(console, "warn", () => {});
  const accepted = new Set();
  for (const seed of seedsUpTo(IS_LONG ? 150 : 11)) {
    await t.test(`seed ${seed}`, (t) => {
      t.mock.timers.enable({ apis: ["setInterval"] });
      let clock = 0;
      t.mock.method(performance, "now", () => clock);
      const { cluster, nextCall } = randomRun(seed);
      const playFrame = (speed) => {
        const stop = cluster.play(speed);
        clock += 16;
        t.mock.timers.tick(16);
        stop();
      };
      const notices = [];
      cluster.subscribe((snapshot) => notices.push(freeze(snapshot, true)));
      let past = [];
      let jumpedTo = -1;
      for (let count = 0; count < 120; count += 1) {
        const [name, args] = nextCall();
        const before = cluster.snapshot();
        const { length } = cluster.history;
        notices.length = 0;
        if (attempt(() => (name === "play" ? playFrame(...args) : cluster[name](...args)))) {
          accepted.add(name);
          if (name === "seekLine") jumpedTo = Math.max(jumpedTo, args[1] ?? -1);
          assert.equal(notices.length, 1, `notices of ${name}`);
          assert.equal(notices[0], cluster.snapshot());
          if (/^(lose|deliver|delay|duplicate|hold|release)$/.test(name)) assertHit(name, args[0], before, notices[0]);
        } else {
          assert.deepEqual([cluster.snapshot(), cluster.history.length], [before, length]);
        }
        assert.equal(cluster.snapshot().violation, null);
        assertAlike(cluster.fork(), cluster);
        if (count % 30 === 0) assertReplays(cluster, jumpedTo);
        past = past.filter(({ lines, snapshot }) => lines <= cluster.state.lines && snapshot.time <= cluster.time);
        past.push({ lines: cluster.state.lines, snapshot: cluster.snapshot() });
      }

      assert.equal(ScriptWorld.play(cluster.toScript()).failure, undefined);
      const later = cluster.time + SECOND / 2;
      const fork = forkAtScriptEnd(cluster, jumpedTo).runUntil(later);
      assertAlike(Cluster.fromScript(cluster.toScript(), COUNTER).runUntil(later), fork);
      for (const { lines, snapshot } of past) {
        for (const rewound of [cluster, fork]) {
          rewound.seekLine(lines, snapshot.time);
          assert.deepEqual(rewound.snapshot(), snapshot);
        }
      }
      cluster.free();
      fork.free();
    });
  }
  if (process.env.RAFTBARE_SEED === undefined) assert.deepEqual(accepted, new Set(methodsOf(new Cluster())));
});
