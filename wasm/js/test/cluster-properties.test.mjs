// Random calls of all methods of `Cluster`: a snapshot depends only on the run and the moment.
import assert from "node:assert/strict";
import test from "node:test";
import { Cluster, ClusterConfig, ScriptWorld } from "raftbare/simulator";
import { randomFrom, seedsUpTo } from "./random.mjs";
import { importReleased, tool } from "./tools.mjs";

const { freeze } = await tool("immer");
const SECOND = 1_000_000;
const IS_LONG = process.env.RAFTBARE_LONG !== undefined;
const OPTIONS = [{}, { stableLeadership: { silentTimeouts: 8 } }, { asynchronousStorage: true }, { campaignDelay: 1 }];
const COUNTER = { initial: 0, next: (count, { events }) => count + events.length };

/** The methods that each run calls for its comparisons, and not at random. */
const CHECKING = ["constructor", "snapshot", "subscribe", "fork", "toScript", "free", "asOneAct"];

function methodsOf(object) {
  if (object === Object.prototype) return [];
  const own = Object.entries(Object.getOwnPropertyDescriptors(object));
  const names = own.filter(([, { value }]) => typeof value === "function").map(([name]) => name);
  return [...names.filter((name) => !CHECKING.includes(name)), ...methodsOf(Object.getPrototypeOf(object))];
}

/** Arguments for each method, some of which the cluster must refuse. */
function argumentsFor(cluster, random) {
  const pick = (list) => list[random(list.length)];
  const { nodes, messages, time } = cluster.snapshot();
  const ids = nodes.map(({ id }) => id);
  const node = pick(ids);
  const other = 1 + random(7);
  const leader = cluster.leader ?? node;
  const held = messages.find(({ isHeld }) => isHeld);
  const message = pick([held, pick(messages)])?.id ?? messages[0]?.id ?? 0;
  const voters = nodes.find(({ id }) => id === leader).voters.map(BigInt);
  const side = ids.filter(() => random(3) === 0);
  return {
    act: pick([[`heartbeat ${node}`], [`crash ${node},9`], ["crash 9", time + 5_000], [`timeout ${node}`, 5]]),
    addMember: [other],
    compactLog: [node],
    crash: [other, pick([undefined, { actions: 1 }, { actions: 1, entries: 0 }, { writes: 1 }])],
    cut: [node, other],
    delay: [message, random(50_000)],
    deliver: [message],
    duplicate: [message],
    fireTimer: [node],
    freezeDisk: [node, random(4) === 0],
    hold: [message],
    lose: [message],
    mend: pick([[], [], [node, other]]),
    partition: [side, ids.filter((id) => !side.includes(id))],
    play: [random(3)],
    propose: [pick(["", `x = ${random(100)}`, `${random(100)} %\n🦀`]), pick([undefined, undefined, node])],
    proposeConfig: [leader, new ClusterConfig({ voters, nonVoters: [BigInt(other)] })],
    release: [message],
    removeMember: [other],
    restart: [nodes.find(({ role }) => role === "down")?.id ?? node],
    runUntil: [time + random(pick([5_000, 30_000, 200_000]))],
    seek: [Math.max(0, time + 30_000 - random(100_000))],
    seekLine: [Math.max(12, cluster.history.length - random(20)), pick([undefined, time])],
    setNodeOptions: [pick(OPTIONS), pick([undefined, other])],
    setSettings: [{ loss: random(50), disk: random(6_000) }],
    start: [other],
    startWitness: [8],
    step: [],
    transfer: [leader, other],
  };
}

/** Returns a cluster, and a function that chooses its next call. */
function randomRun(Class, seed) {
  const random = randomFrom(Math.imul(seed, 0x9e3779b9));
  const options = { nodes: 3 + random(3), witnesses: Number(seed % 5 === 0), seed, nodeOptions: OPTIONS[seed % 4] };
  const cluster = new Class(options, COUNTER);
  const names = [...methodsOf(cluster), ...Array(10).fill("runUntil"), "propose", "propose", "hold", "restart", "mend"];
  const nextCall = () => {
    const name = names[random(names.length)];
    return [name, argumentsFor(cluster, random)[name] ?? assert.fail(`add arguments for ${name}`)];
  };
  return { cluster, nextCall };
}

/** Returns whether the cluster has accepted a call. */
function attempt(call) {
  try {
    call();
    return true;
  } catch (error) {
    if (error instanceof RangeError || error instanceof SyntaxError) return false;
    throw error;
  }
}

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
      const { cluster, nextCall } = randomRun(Cluster, seed);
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

/** The part of `value` that has a counterpart in `old`. Lists keep their length. */
function withFieldsOf(old, value) {
  if (Array.isArray(value)) return value.map((element, at) => withFieldsOf(old[at], element));
  if (!(old instanceof Object && value instanceof Object)) return value;
  return Object.fromEntries(Object.keys(old).map((key) => [key, withFieldsOf(old[key], value[key])]));
}

test("scripts of 0.1.8 keep their meaning and timing, up to a second past their end", async () => {
  const released = await importReleased("9becb99e0e52c01b3c330dbc25e5aca0cb9f829d", "../simulator/inline.ts");
  let scripts = "";
  for (const seed of seedsUpTo(IS_LONG ? 60 : 5)) {
    const { cluster, nextCall } = randomRun(released.Cluster, seed);
    for (let count = 0; count < 120; count += 1) {
      const [name, args] = nextCall();
      // After some of these calls, that release cannot read its own script.
      if (!["play", "act", "seekLine"].includes(name)) attempt(() => cluster[name](...args));
    }
    const script = cluster.toScript();
    scripts += script;
    const [old, today] = [released.Cluster, Cluster].map((Class) => Class.fromScript(script));
    assert.equal(today.time, old.time);
    const end = old.time + SECOND;
    for (let part = 0; part <= 20; part += 1) {
      // Only the first snapshot of a cluster is reliable in that release.
      const fork = old.seek((end * part) / 20).fork();
      assert.deepEqual(withFieldsOf(fork.snapshot(), today.seek(old.time).snapshot()), fork.snapshot());
      fork.free();
    }
    assert.ok(today.toScript().startsWith(old.toScript()));
  }
  for (const verb of ["hold", "release", "start", "options", "#: arrive"])
    assert.ok(scripts.includes(`\n${verb} `), verb);
});
