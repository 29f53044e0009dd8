// The cluster with a clock: acts and events, data for pages, and time travel.
import assert from "node:assert/strict";
import test from "node:test";
import { Cluster, ClusterConfig, ScriptWorld } from "raftbare/simulator";

const SECOND = 1_000_000;

/** A cluster that has elected its leader. */
function elected(options = {}, observer) {
  const cluster = new Cluster(options, observer).runUntil(SECOND);
  assert.ok(cluster.leader);
  return cluster;
}

/** Each event of a run, as one text per event. */
function record() {
  const events = [];
  const observer = {
    initial: 0,
    next: (count, step) => count + step.events.length,
    record: (step) => events.push(...step.events),
  };
  return { events, observer };
}

test("elects a leader and commits a command, for each size and many seeds", () => {
  for (let nodes = 1; nodes <= 9; nodes += 1) {
    for (let seed = 1; seed <= 4; seed += 1) {
      const cluster = elected({ nodes, seed });
      const index = cluster.propose();
      cluster.runUntil(2 * SECOND);
      const snapshot = cluster.snapshot();
      assert.equal(snapshot.violation, null);
      assert.deepEqual(
        snapshot.nodes.map((node) => [node.appliedIndex, node.log.at(-1).type]),
        Array(nodes).fill([index, "command"]),
      );
      cluster.free();
    }
  }
});

test("the events tell who did what, and when a message leaves and arrives", () => {
  const { events, observer } = record();
  const cluster = elected({ nodes: 3 }, observer);
  const { leader } = cluster;
  const of = (type, node = leader) => events.filter((event) => event.type === type && event.node === node);
  assert.equal(of("timedOut").length > 0, true);
  assert.deepEqual(of("voted")[0].for, leader);
  assert.deepEqual(
    of("changedRole").map(({ role }) => role),
    ["candidate", "leader"],
  );
  assert.deepEqual([...new Set(of("stored").map(({ what }) => what))].sort(), ["entries", "term", "vote"]);
  assert.equal(of("committed").at(-1).index, 2);
  assert.equal(of("applied").at(-1).index, 2);

  const arrivals = events.filter(({ type }) => type === "received");
  assert.ok(arrivals.length > 50);
  for (const { time, node, message } of arrivals) {
    assert.deepEqual([message.to, message.arrivesAt], [node, time]);
    const sent = events.find((event) => event.type === "sent" && event.message.id === message.id);
    assert.deepEqual(sent, { time: message.sentAt, type: "sent", node: message.from, message });
    assert.ok(message.arrivesAt - message.sentAt >= 9_000 && message.arrivesAt - message.sentAt <= 15_000);
  }
  assert.deepEqual(cluster.snapshot().events, events.slice(-cluster.snapshot().events.length));
  assert.equal(cluster.observed, events.length);
});

test("two servers and a witness survive the loss of any one, and the witness rests while both servers run", () => {
  for (let seed = 1; seed <= 6; seed += 1) {
    const { events, observer } = record();
    const nodeOptions = seed > 3 ? { stableLeadership: { silentTimeouts: 8 } } : {};
    const cluster = elected({ nodes: 3, witnesses: 1, seed, nodeOptions }, observer);
    cluster.propose();
    const { nodes } = cluster.runUntil(2 * SECOND).snapshot();
    assert.deepEqual(
      nodes.map((it) => [it.isWitness, it.storedIndex]),
      [
        [undefined, 3],
        [undefined, 3],
        [true, 0],
      ],
    );
    const lost = (seed % 3) + 1;
    cluster.crash(lost);
    const index = cluster.runUntil(3 * SECOND).propose();
    const after = cluster.runUntil(4 * SECOND).snapshot();
    assert.equal(after.violation, null);
    assert.equal(after.nodes[cluster.leader - 1].commitIndex, index);
    assert.deepEqual([after.nodes[2].log, after.nodes[2].storedIndex], [[], lost === 3 ? 0 : index]);
    assert.equal(events.findLast(({ type }) => type === "witnessStored").index, after.nodes[2].storedIndex);
    assert.deepEqual(Cluster.fromScript(cluster.toScript()).snapshot().nodes, after.nodes);
    cluster.free();
  }
});

test("a witness lets a leader go on alone, until the other server is back", () => {
  const { events, observer } = record();
  const cluster = elected(
    { nodes: 3, witnesses: 1, nodeOptions: { stableLeadership: { silentTimeouts: 8 } } },
    observer,
  );
  const { leader } = cluster;
  const pass = (time) => cluster.runUntil(cluster.time + time).snapshot();
  const stored = () => events.findLast(({ type }) => type === "witnessStored");
  pass(SECOND);
  cluster.crash(3 - leader);
  pass(SECOND);
  for (let count = 0; count < 10; count += 1) {
    cluster.propose();
    pass(SECOND / 10);
  }
  const snapshot = cluster.snapshot();
  const { alone, storedIndex } = snapshot.nodes[2];
  assert.deepEqual([alone, storedIndex, snapshot.nodes[leader - 1].commitIndex], [leader, 9, 12]);
  assert.deepEqual([stored().alone, stored().index, cluster.state.world.server(3n).alone], [leader, 9, BigInt(leader)]);
  // The replies of the witness have an index that no JavaScript number holds.
  assert.ok(snapshot.events.some(({ message }) => message?.text.endsWith(`/${2n ** 64n - 1n}`)));
  assert.deepEqual(JSON.parse(JSON.stringify(snapshot)), snapshot);
  assert.deepEqual(Cluster.fromScript(cluster.toScript()).snapshot().nodes, snapshot.nodes);
  cluster.restart(3 - leader);
  const { nodes, violation } = pass(2 * SECOND);
  assert.deepEqual(
    ["alone" in nodes[2], "alone" in stored(), nodes[2].storedIndex, violation],
    [false, false, 12, null],
  );
});

test("a witness replaces a server, and takes no commands", () => {
  const cluster = elected({ nodes: 3 });
  const [leader, other] = [cluster.leader, (cluster.leader % 3) + 1];
  cluster.startWitness(4);
  cluster.proposeConfig(leader, new ClusterConfig({ voters: [1n, 2n, 3n], newVoters: [leader, other, 4].map(BigInt) }));
  cluster.runUntil(2 * SECOND).crash(other);
  const index = cluster.propose();
  assert.equal(cluster.runUntil(3 * SECOND).snapshot().nodes[leader - 1].commitIndex, index);
  assert.throws(() => cluster.propose("x", 4), /node 4 is a witness/);
  assert.throws(() => new Cluster({ nodes: 2, witnesses: 2 }), RangeError);
});

test("acts do what they say", () => {
  const { events, observer } = record();
  const cluster = elected({ nodes: 3 }, observer);
  const { leader } = cluster;
  const [one, other] = [1, 2, 3].filter((id) => id !== leader);
  const node = (id) => cluster.snapshot().nodes[id - 1];
  const last = (type) => events.findLast((event) => event.type === type);

  assert.equal(cluster.propose("x", one), undefined);
  assert.equal(last("proposed").index, null);
  assert.deepEqual([cluster.propose(), cluster.propose(), cluster.propose()], [3, 4, 5]);
  cluster.crash(one);
  assert.deepEqual([node(one).role, node(one).timer, last("crashed").node], ["down", null, one]);
  cluster.restart(one);
  assert.equal(node(one).role, "follower");

  cluster.cut(leader, one);
  assert.deepEqual(cluster.snapshot().cuts, [{ from: leader, to: one }]);
  cluster.runUntil(cluster.time + 60_000);
  assert.deepEqual([last("lost").node, last("lost").message.to], [leader, one]);
  cluster.mend(leader, one);
  cluster.partition([leader], [one, other]);
  assert.equal(cluster.snapshot().cuts.length, 4);
  cluster.runUntil(3 * SECOND);
  assert.notEqual(cluster.leader, leader);
  assert.equal(node(leader).role, "leader"); // it has not heard of the other one
  cluster.mend();
  cluster.runUntil(4 * SECOND);
  assert.equal(node(leader).role, "follower");

  cluster.transfer(cluster.leader, leader);
  cluster.runUntil(5 * SECOND);
  assert.equal(cluster.leader, leader);
  cluster.start(4);
  assert.ok(cluster.proposeConfig(leader, new ClusterConfig({ voters: [1n, 2n, 3n], nonVoters: [4n] })));
  cluster.runUntil(6 * SECOND);
  assert.deepEqual([node(4).leader, node(4).voters], [leader, [1, 2, 3]]);
  cluster.compactLog(leader);
  assert.deepEqual(node(leader).log, []);
  cluster.freezeDisk(leader);
  cluster.propose();
  cluster.runUntil(6 * SECOND + 100_000);
  assert.ok(node(leader).storedIndex < node(leader).log.at(-1).index);
  cluster.freezeDisk(leader, false);
  cluster.fireTimer(one);
  assert.equal(node(one).role, "candidate");
  cluster.setNodeOptions({ stableLeadership: { silentTimeouts: 4 }, neverLeads: true }, one);
  cluster.setNodeOptions({});
  cluster.setSettings({ loss: 1_000 });
  cluster.runUntil(8 * SECOND);
  assert.ok(cluster.snapshot().messages.every(({ isLost }) => isLost));
  assert.equal(cluster.snapshot().violation, null);
});

test("a crash comes in the middle of a write, and a disk can lose data", () => {
  const cluster = elected();
  const { leader } = cluster;
  const stored = (of = cluster) => of.snapshot().nodes[leader - 1].storedIndex;
  cluster.act(`propose ${leader} 4`);
  cluster.runUntil(SECOND + 1); // the broadcast has left, the append has not begun
  for (const [point, expected] of [
    [undefined, 2],
    [{ entries: 3 }, 5],
    [{ actions: 1 }, 6],
  ]) {
    const fork = cluster.fork();
    fork.crash(leader, point);
    assert.equal(stored(fork), expected);
    fork.restart(leader, 2);
    assert.equal(stored(fork), expected - 2);
  }
  cluster.setNodeOptions({ asynchronousStorage: true });
  cluster.runUntil(3 * SECOND);
  cluster.freezeDisk(leader);
  cluster.propose();
  const before = stored();
  cluster.runUntil(cluster.time + 50_000);
  assert.equal(stored(), before);
  cluster.crash(leader, { writes: 1 });
  assert.equal(stored(), before + 1);
});

test("messages are lost, delayed, duplicated and held by their numbers", () => {
  const cluster = elected({ nodes: 3 });
  cluster.fireTimer(cluster.leader);
  while (cluster.snapshot().messages.length < 2) cluster.step();
  const [first, second] = cluster.snapshot().messages;
  cluster.duplicate(first.id);
  const copy = cluster.snapshot().messages.at(-1);
  assert.deepEqual([copy.text, copy.to], [first.text, first.to]);
  cluster.lose(copy.id);
  cluster.hold(first.id);
  cluster.delay(second.id, 30_000);
  const [held, late] = cluster.snapshot().messages;
  assert.deepEqual([held.isHeld, late.arrivesAt], [true, second.arrivesAt + 30_000]);
  cluster.runUntil(late.arrivesAt);
  assert.deepEqual(
    cluster.snapshot().messages.filter(({ id }) => id <= second.id),
    [held],
  );
  cluster.release(first.id);
  cluster.deliver(first.id);
  assert.ok(cluster.snapshot().messages.every(({ id }) => id > second.id));
  for (const act of ["lose", "delay", "duplicate", "hold", "release", "deliver"]) {
    assert.throws(() => cluster[act](first.id, 1), {
      name: "RangeError",
      message: `there is no message ${first.id} in flight`,
    });
  }
});

test("a snapshot is plain data, and its parts stay the same while they do not change", () => {
  const cluster = elected({ nodes: 5 });
  const before = cluster.snapshot();
  assert.deepEqual(JSON.parse(JSON.stringify(before)), before);
  assert.deepEqual(structuredClone(before), before);
  assert.equal(cluster.snapshot(), before);
  cluster.runUntil(cluster.time);
  assert.equal(cluster.snapshot(), before);

  const quiet = cluster.nextAt - 1;
  cluster.runUntil(quiet);
  const later = cluster.snapshot();
  assert.notEqual(later, before);
  assert.deepEqual([later.time, later.nodes === before.nodes, later.messages === before.messages], [quiet, true, true]);

  cluster.propose();
  const { leader } = cluster;
  const after = cluster.snapshot();
  assert.deepEqual(
    after.nodes.map((node, at) => node === later.nodes[at]),
    [1, 2, 3, 4, 5].map((id) => id !== leader),
  );
  assert.equal(after.nodes[leader - 1].log[0], later.nodes[leader - 1].log[0]);
});

test("listeners get each change, also from React, Vue and Svelte without `this`", () => {
  const cluster = new Cluster();
  const { subscribe, snapshot } = cluster;
  const seen = [];
  const end = subscribe((now) => seen.push(now));
  assert.deepEqual(seen, [snapshot()]);
  cluster.runUntil(SECOND);
  cluster.propose();
  assert.deepEqual(
    seen.map(({ time }) => time),
    [0, SECOND, SECOND],
  );
  assert.equal(seen.at(-1), snapshot());
  end();
  cluster.step();
  assert.equal(seen.length, 3);
});

test("time goes back and forth to the same snapshots", () => {
  const cluster = elected({ nodes: 5, loss: 50 });
  cluster.propose();
  cluster.runUntil(4 * SECOND);
  const times = [4 * SECOND, 0, 312_345, 2 * SECOND, 2 * SECOND - 1];
  const shown = times.map((time) => cluster.seek(time).snapshot());
  assert.deepEqual(
    shown.map(({ time }) => time),
    times,
  );
  for (const [at, time] of times.entries()) assert.deepEqual(cluster.seek(time).snapshot(), shown[at]);
  cluster.seek(5 * SECOND);
  assert.equal(cluster.time, 5 * SECOND);
});

test("a fork has another future, and an act in the past a new one", () => {
  const cluster = elected();
  cluster.runUntil(2 * SECOND);
  const end = cluster.snapshot();
  const { leader } = cluster.seek(SECOND);
  const fork = cluster.fork();
  fork.crash(leader);
  fork.runUntil(2 * SECOND);
  assert.notEqual(fork.leader, leader);
  assert.deepEqual(cluster.seek(2 * SECOND).snapshot(), end);

  cluster.seek(SECOND).crash(leader);
  assert.equal(cluster.history.line(cluster.history.length - 1), `crash ${leader}`);
  assert.deepEqual(cluster.runUntil(2 * SECOND).snapshot(), fork.snapshot());
  assert.deepEqual(cluster.seek(SECOND / 2).snapshot(), fork.seek(SECOND / 2).snapshot());
});

test("commands have texts, and another future has others", () => {
  const cluster = elected();
  const { leader } = cluster;
  const entry = (node = leader) => cluster.snapshot().nodes[node - 1].log.at(-1);
  const index = cluster.propose("x = 1");
  cluster.runUntil(2 * SECOND);
  assert.deepEqual([1, 2, 3].map(entry), Array(3).fill({ index, term: 1, type: "command", command: "x = 1" }));
  cluster.seek(SECOND - 1).propose("y = 2");
  assert.deepEqual(entry(), { index, term: 1, type: "command", command: "y = 2" });
  cluster.seek(SECOND - 2).proposeConfig(leader, new ClusterConfig({ voters: [1n, 2n, 3n], nonVoters: [4n] }));
  const members = { voters: [1, 2, 3], newVoters: [], nonVoters: [4] };
  assert.deepEqual(entry(), { index, term: 1, type: "clusterConfig", command: null, members });
  assert.equal(cluster.propose("refused", (leader % 3) + 1), undefined);
  cluster.propose();
  assert.equal(entry().command, null);
  assert.throws(() => cluster.propose(1), { name: "TypeError", message: /command must be a string/ });
  assert.throws(() => cluster.act("#: command 1/4 %E4"), { name: "SyntaxError", message: /encodeURIComponent/ });
});

test("a script is played to the same snapshot, and Rust plays it, too", () => {
  const cluster = elected({
    nodes: 5,
    seed: 3,
    latency: [1_000, 40_000],
    nodeOptions: { stableLeadership: { silentTimeouts: 8 } },
  });
  cluster.propose("größer: 1 < 2\n");
  cluster.runUntil(1_500_000);
  const text = cluster.toScript();
  assert.equal(ScriptWorld.play(text).failure, undefined);
  const again = Cluster.fromScript(text).runUntil(cluster.time);
  assert.deepEqual(again.snapshot(), cluster.snapshot());
  assert.deepEqual(again.runUntil(2 * SECOND).snapshot(), cluster.runUntil(2 * SECOND).snapshot());
  assert.throws(() => Cluster.fromScript("start 1\n\nfly 1"), { name: "SyntaxError", message: /^line 3: / });
  assert.throws(() => Cluster.fromScript("#: at 5\nstart 1\n#: at 4"), /line 3: no time from 5 on/);
});

test("the script of a new cluster can be passed line by line", () => {
  const original = new Cluster();
  const copy = new Cluster({ nodes: 0 });
  for (const line of original.toScript().trimEnd().split("\n")) assert.ok(copy.act(line));
  assert.equal(copy.runUntil(SECOND).toScript(), original.runUntil(SECOND).toScript());
  assert.equal(copy.history.length, original.history.length);
});

test("options of nodes are lines of the script, and known at each time", () => {
  const cluster = elected();
  const some = { stableLeadership: { silentTimeouts: 4 }, neverLeads: true };
  const all = { ...some, transferTimeouts: 3, refusesLostTail: true, asynchronousStorage: true, events: true };
  const given = [
    [some, 2, "options 2 stable 4 never-leads"],
    [{ events: false }, undefined, "options * default"],
    [all, 3, "options 3 stable 4 transfer-timeouts 3 never-leads refuses-lost-tail asynchronous events"],
  ];
  for (const [options, node, line] of given) {
    cluster.setNodeOptions(options, node);
    assert.equal(cluster.history.line(cluster.history.length - 1), line);
    cluster.runUntil(cluster.time + 1);
  }
  assert.deepEqual(
    [1, 2, 3].map((id) => cluster.state.options.get(id)),
    [{}, {}, all],
  );
  assert.deepEqual([...cluster.seek(SECOND).state.options], [[2, some]]);
});

test("a campaign delay is a word of the script", () => {
  const cluster = elected();
  cluster.setNodeOptions({ campaignDelay: 3 }, 2);
  assert.equal(cluster.history.line(cluster.history.length - 1), "options 2 campaign-delay 3");
  assert.deepEqual(cluster.state.options.get(2), { campaignDelay: 3 });
});

test("a violated guarantee ends the run", () => {
  const cluster = elected();
  cluster.act("flaw * VoteNotStored");
  cluster.act("expect 1 t99");
  assert.ok(cluster.snapshot().violation);
  assert.equal(cluster.broken.length, 1);
  assert.deepEqual([cluster.step(), cluster.propose(), cluster.nextAt], [undefined, undefined, undefined]);
  assert.equal(cluster.seek(SECOND / 2).snapshot().violation, null);
});

test("time passes with timeouts of 0, too", () => {
  const nothing = { latency: [0, 0], disk: 0, election: [0, 0] };
  assert.equal(new Cluster({ nodes: 2, ...nothing }).runUntil(10).time, 10);
});

test("wrong arguments and impossible acts change nothing", () => {
  const cluster = elected();
  const before = cluster.snapshot();
  assert.throws(() => cluster.crash(9), { name: "RangeError", message: /node 9 was never started/ });
  assert.throws(() => cluster.restart(1), { name: "RangeError", message: /node 1 is not down/ });
  assert.throws(() => cluster.crash(1n), { name: "TypeError", message: /node must be a number/ });
  assert.throws(() => cluster.start(10), RangeError);
  assert.throws(() => cluster.runUntil(NaN), /time must be a number of microseconds/);
  assert.throws(() => cluster.setSettings({ latency: 5 }), {
    name: "RangeError",
    message: /latency must be \[LEAST, MOST\]/,
  });
  assert.throws(() => cluster.setSettings({ heartbeat: 0 }), /heartbeat must be a whole number from 1/);
  assert.throws(() => new Cluster({ latncy: [1, 2] }), {
    name: "TypeError",
    message: /there is no setting latncy: use seed, latency/,
  });
  assert.throws(() => new Cluster({ nodes: 10 }), /nodes must be a whole number from 0 to 9/);
  assert.throws(() => cluster.setNodeOptions({ stableLeadership: { silentTimeouts: 1 } }), RangeError);
  assert.equal(cluster.snapshot(), before);
});
