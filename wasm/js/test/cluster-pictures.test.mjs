// What a picture needs of `Cluster`: the fields of its snapshots, its listeners, and help with mistakes.
import assert from "node:assert/strict";
import test from "node:test";
import { Cluster, ClusterConfig } from "raftbare/simulator";

const SECOND = 1_000_000;
const STABLE = { stableLeadership: { silentTimeouts: 8 } };

/** Five nodes, of which node 2 leads. */
const elected = (options) => new Cluster({ nodes: 5, seed: 7, ...options }).runUntil(SECOND);
const pass = (cluster, time) => cluster.runUntil(cluster.time + time).snapshot();

test("a candidate collects pre-votes, and then votes, as their messages arrive", () => {
  const cluster = new Cluster({ nodes: 5, nodeOptions: STABLE }).runUntil(1);
  cluster.crash(5);
  cluster.fireTimer(1);
  const phases = new Set();
  while (cluster.time < 100_000) {
    const { role, isPreCandidate, receivedVotes } = cluster.snapshot().nodes[0];
    phases.add(`${isPreCandidate ? "pre-vote" : role} ${receivedVotes.length}`);
    cluster.step();
  }
  assert.deepEqual([...phases], ["pre-vote 1", "pre-vote 2", "candidate 1", "candidate 2", "leader 3", "leader 4"]);
  const votes = () => cluster.snapshot().nodes.map((node) => node.receivedVotes);
  assert.deepEqual(votes(), [[1, 2, 3, 4], [], [], [], []]);
  cluster.crash(1);
  assert.deepEqual(votes().flat(), []);
});

test("a lagging node has a lower match index, and gets no votes", () => {
  const cluster = elected();
  cluster.cut(2, 5);
  cluster.propose("x");
  const { nodes } = pass(cluster, 50_000);
  assert.deepEqual([nodes[1].matchIndexes, nodes[0].matchIndexes], [{ 1: 3, 2: 3, 3: 3, 4: 3, 5: 2 }, {}]);
  cluster.fireTimer(5);
  assert.deepEqual(pass(cluster, 50_000).nodes[4].receivedVotes, [5]);
});

test("a compacted log begins after its snapshot, and a rewind brings it back", () => {
  const cluster = elected();
  cluster.propose("x");
  const indexes = ({ nodes }) => [nodes[1].snapshotIndex, nodes[1].log.map(({ index }) => index)];
  cluster.runUntil(SECOND + 5_000).compactLog(2);
  assert.deepEqual(indexes(cluster.snapshot()), [2, [3]]);
  assert.deepEqual(indexes(cluster.seek(SECOND).snapshot()), [0, [1, 2, 3]]);
});

for (const [name, modify] of Object.entries({
  reverses: (log) => log.reverse(),
  "pops from": (log) => log.pop(),
  "shifts from": (log) => log.shift(),
  splices: (log) => log.splice(1, 2),
})) {
  test(`a page that ${name} a log gets the whole log in the next frame`, () => {
    const [cluster, untouched] = [elected(), elected()];
    for (let frame = 0; frame < 12; frame += 1) {
      if (frame % 3 === 0) for (const each of [cluster, untouched]) each.propose(`x = ${frame}`);
      const { log } = pass(cluster, 1_000).nodes[1];
      assert.deepEqual(log, pass(untouched, 1_000).nodes[1].log);
      modify(log);
    }
  });
}

test("messages into a partition have a bounded list of their own", () => {
  const cluster = elected();
  cluster.partition([2], [1, 3, 4, 5]);
  pass(cluster, 40_000);
  cluster.fireTimer(2);
  const { messages, blockedMessages } = pass(cluster, 1_000);
  assert.deepEqual([messages, blockedMessages.map(({ to }) => to)], [[], [1, 3, 4, 5]]);
  assert.throws(() => cluster.lose(blockedMessages[0].id), RangeError);
  assert.deepEqual(pass(cluster, 10_000).blockedMessages, []);
  cluster.setSettings({ heartbeat: 100 });
  cluster.fireTimer(2);
  assert.equal(new Set(pass(cluster, 4_000).blockedMessages.map(({ id }) => id)).size, 100);
});

test("a held message stands still, and continues from there", () => {
  const cluster = elected();
  cluster.propose();
  const { id, sentAt, arrivesAt } = pass(cluster, 6_000).messages.find(({ entries }) => entries > 0);
  const named = ({ messages }) => messages.find((message) => message.id === id);
  cluster.hold(id);
  assert.equal(named(pass(cluster, 100_000)).heldProgress, 6_000 / (arrivesAt - sentAt));
  cluster.release(id);
  const free = named(cluster.snapshot());
  assert.deepEqual([free.heldProgress, free.sentAt - sentAt, free.arrivesAt - arrivesAt], [undefined, 1e5, 1e5]);
});

test("members are added and removed by their numbers, one change at a time", () => {
  assert.equal(new Cluster().addMember(4), undefined);
  const cluster = elected({ nodes: 2 });
  const { leader } = cluster;
  assert.deepEqual([cluster.addMember(3), cluster.addMember(4)], [3, undefined]);
  const members = () => pass(cluster, SECOND / 2).nodes[leader - 1].log.flatMap((entry) => entry.members ?? []);
  assert.deepEqual(members().slice(1), [
    { voters: [1, 2], newVoters: [1, 2, 3], nonVoters: [] },
    { voters: [1, 2, 3], newVoters: [], nonVoters: [] },
  ]);
  assert.equal(cluster.snapshot().nodes.length, 3);
  assert.throws(() => cluster.addMember(3), /is a voter already/);
  assert.throws(() => cluster.removeMember(4), /is not a member/);
  cluster.proposeConfig(leader, new ClusterConfig({ voters: [1n, 2n, 3n], nonVoters: [4n] }));
  for (const node of [4, 3, 3 - leader]) {
    assert.ok(cluster.removeMember(node));
    assert.ok(!Object.values(members().at(-1)).flat().includes(node));
  }
  assert.throws(() => cluster.removeMember(leader), /is the last voter/);
});

test("a new node has the cluster's options, and does not bridge a partition", () => {
  const cluster = Cluster.fromScript(elected({ nodeOptions: STABLE }).toScript());
  const cutFrom = (id) => cluster.snapshot().cuts.flatMap(({ from, to }) => (from === id ? to : []));
  cluster.partition([1, 2, 3], [4, 5]);
  cluster.addMember(6);
  assert.deepEqual([cutFrom(6), cutFrom(4)].map(String), ["4,5", "1,2,3,6"]);
  const { term } = pass(cluster, SECOND).nodes[5];
  cluster.partition([1, 2, 3, 4, 5]);
  assert.equal(pass(cluster, SECOND).nodes[5].term, term);
});

test("storage can become asynchronous at each step of an election", () => {
  const cluster = elected();
  cluster.crash(2);
  cluster.fireTimer(1);
  for (let step = 0; step < 60; step += 1) {
    const fork = cluster.fork();
    fork.freezeDisk(1, step % 2 === 1);
    fork.setNodeOptions({ asynchronousStorage: true });
    assert.equal(pass(fork, 50_000).violation, null);
    fork.free();
    cluster.step();
  }
});

test("an act that cannot fail halfway does not copy the logs", (t) => {
  const cluster = elected();
  const clone = t.mock.method(cluster.state.world, "clone");
  cluster.partition([1, 2], [3, 4, 5]);
  cluster.setSettings({ loss: 50, disk: 0 });
  cluster.setNodeOptions(STABLE);
  cluster.propose("x = 2 * 3");
  cluster.addMember(6);
  assert.equal(clone.mock.callCount(), 0);
});

test("a listener's act notifies again only if it has changed something", () => {
  const cluster = elected();
  const cuts = [];
  cluster.subscribe((snapshot) => {
    cuts.push(snapshot.cuts.length);
    cluster.mend();
  });
  cluster.partition([1], [2, 3, 4, 5]);
  pass(cluster, 1_000);
  assert.deepEqual(cuts, [0, 8, 0, 0]);
});

test("a panel learns of the settings, options and frozen disks that a later listener changes", () => {
  for (const [act, isInForce] of [
    [(cluster) => cluster.setSettings({ loss: 50 }), ({ settings }) => settings.loss === 50],
    [(cluster) => cluster.setNodeOptions({ neverLeads: true }, 1), ({ options }) => options.has(1)],
    [(cluster) => cluster.freezeDisk(1), ({ stuck }) => stuck.has(1)],
  ]) {
    const cluster = elected();
    const shown = [];
    cluster.subscribe(() => shown.push(isInForce(cluster.state)));
    cluster.subscribe(({ time }) => time > SECOND && act(cluster));
    pass(cluster, 1);
    assert.deepEqual(shown, [false, false, true]);
  }
});

test("a listener gets the newest snapshot, whatever earlier listeners do", () => {
  const cluster = elected();
  const roles = [];
  cluster.subscribe(({ time, nodes }) => time > SECOND && nodes[1].role === "leader" && cluster.crash(2));
  cluster.subscribe(({ time }) => assert.equal(time, SECOND, "a broken listener"));
  cluster.subscribe(({ nodes }) => roles.push(nodes[1].role));
  assert.throws(() => pass(cluster, 1), /a broken listener/);
  assert.deepEqual(roles, ["leader", "down"]);
});

test("a flag against recursion lets a listener act once for each call", () => {
  const cluster = elected();
  let isActing = false;
  let proposals = 0;
  cluster.subscribe(() => {
    if (isActing) return;
    isActing = true;
    proposals += 1;
    cluster.propose("x");
    isActing = false;
  });
  pass(cluster, 1_000);
  assert.equal(proposals, 2);
});

test("a listener that always acts is stopped with a warning", (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  const cluster = new Cluster({ nodes: 1 });
  cluster.subscribe(({ time }) => time > 0 && cluster.runUntil(time + 1));
  assert.equal(cluster.runUntil(1).time, 501);
  assert.match(warn.mock.calls[0].arguments[0], /act only on a condition/);
});

test("a fork keeps the observed value, and goes back to just before its beginning", () => {
  const cluster = new Cluster({}, { initial: 0, next: (steps) => steps + 1 }).runUntil(SECOND);
  const fork = cluster.fork({ initial: -1, next: (steps) => steps + 10 });
  assert.equal(fork.seek(SECOND - 1).time, SECOND - 1);
  fork.step();
  assert.equal(fork.observed, cluster.observed + 10);
  cluster.seekLine(cluster.history.length);
  assert.equal(cluster.time, cluster.history.end);
});

test("seekLine goes to a time beyond the next line, and the run still repeats", () => {
  const cluster = elected();
  const expected = cluster.snapshot();
  cluster.seekLine(30, 900_000);
  assert.equal(cluster.time, 900_000);
  assert.deepEqual(cluster.runUntil(SECOND).snapshot(), expected);
});

test("a mistaken argument gets an error or a warning with the right form", (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  const cluster = elected();
  for (const name of ["seek", "runUntil", "lose", "crash", "addMember"]) {
    assert.throws(() => cluster[name]("1"), /got a string: convert it with Number/);
  }
  assert.throws(() => cluster.proposeConfig(2, { voters: [1] }), /new ClusterConfig.*addMember/);
  assert.throws(() => cluster.partition(1, 2), /as in partition\(\[1, 2\], /);
  for (const [call, form] of [
    [() => cluster.partition([[1], [2]]), /as in partition\(\[1, 2\], /],
    [() => cluster.mend(1), /mend\(1, 2\)/],
    [() => cluster.play({ speed: 1 })(), /play\(0.02\)/],
    [() => cluster.freezeDisk(1, "false"), /freezeDisk\(1, false\)/],
    [() => cluster.crash(3, 4), /crash\(1\)/],
    [() => cluster.act("crash 1", 5), /seek\(5\)/],
    [() => cluster.seekLine(50, NaN), /number of microseconds/],
  ]) {
    call();
    assert.match(warn.mock.calls.at(-1).arguments[0], form);
    assert.deepEqual(Cluster.fromScript(cluster.toScript()).snapshot(), cluster.snapshot());
  }
});
