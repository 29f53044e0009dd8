// `isAccepted` of a reply: it may be absent, but it is never wrong.
import assert from "node:assert/strict";
import test from "node:test";
import { Cluster, parseMessage } from "raftbare/simulator";
import { randomFrom, seedsUpTo } from "./random.mjs";

const IS_LONG = process.env.RAFTBARE_LONG !== undefined;
const OPTIONS = [{}, { stableLeadership: { silentTimeouts: 8 } }, { asynchronousStorage: true }];

const isReply = ({ type }) => type === "appendEntriesReply";
const marksOf = (messages) => messages.filter(isReply).map(({ isAccepted }) => isAccepted);

/** Plays lines in a cluster of three nodes without work in progress, of which node 1 leads. */
const after = (...lines) => Cluster.fromScript(["start 1,2,3", "create 1 {1,2,3}", "settle", ...lines].join("\n"));

/** Sends two calls to node 2, of which the second fails its consistency check if it arrives first. */
const TWO_CALLS = ["cut 1->3", "propose 1", "propose 1"];

test("a rejection differs from an acknowledgement, also if one line delivers both calls", () => {
  const cluster = after(
    ...TWO_CALLS,
    "duplicate 1->2 nth 2",
    "hold 1->2 nth 3",
    "hold 1->2 next",
    "release",
    "deliver",
  );
  // The second call, its copy, and then the first call.
  assert.deepEqual(marksOf(cluster.snapshot().messages), [false, false, true]);
});

test("the copy of a rejection stays a rejection after the copy of its call was accepted", () => {
  const rejected = [...TWO_CALLS, "duplicate 1->2 nth 2", "deliver 1->2 nth 2"];
  const cluster = after(...rejected, "deliver 1->2", "duplicate 2->1");
  assert.deepEqual(marksOf(cluster.snapshot().messages), [false, true, true, false, true, true]);
});

test("a reply that merges a rejection with an acknowledgement has no mark", () => {
  const heartbeatFirst = ["cut 1->3", "propose 1", "heartbeat 1", "manual 2", "deliver 1->2 nth 2", "deliver 1->2"];
  const [reply, ...others] = after(...heartbeatFirst, "take 2").snapshot().messages;
  assert.deepEqual([isReply(reply), "isAccepted" in reply, others], [true, false, []]);
});

test("a rejection over a cut link does not look accepted", () => {
  const { blockedMessages, events } = after(...TWO_CALLS, "cut 2->1", "deliver 1->2 nth 2").snapshot();
  assert.deepEqual(marksOf(blockedMessages), [false]);
  assert.deepEqual(marksOf(events.filter(({ type }) => type === "lost").map(({ message }) => message)), [undefined]);
});

test("a leader and a candidate of an older term are rejected, and a granted vote is accepted", () => {
  const marks = (cluster) => cluster.snapshot().messages.map(({ type, isAccepted }) => `${type} ${isAccepted}`);
  assert.deepEqual(marks(after("cut *->3", "timeout 2", "lose", "heartbeat 1", "deliver")), [
    "appendEntriesReply false",
  ]);
  const candidates = ["crash 1", "cut *->1", "timeout 2,3,3", "lose 3->2 next"];
  assert.deepEqual(marks(after(...candidates, "lose 3->2", "deliver")), ["requestVoteReply false"]);
  assert.deepEqual(marks(after(...candidates, "lose 2->3", "deliver")), ["requestVoteReply true"]);
});

test("a witness rejects only an older term, and a position that it ignores has no mark", () => {
  const calls = ["t2 #1 AppendEntriesCall commit 0 prev 1/4[]", "t2 #2 AppendEntriesCall commit 0 prev 2/5[]"];
  const lines = [...calls, "t1 #7 AppendEntriesCall commit 0 prev 1/4[]"].map((call) => `inject 3 1 ${call}`);
  const cluster = Cluster.fromScript(["witness 3", ...lines].join("\n"));
  assert.deepEqual(marksOf(cluster.snapshot().messages), [undefined, true, false]);
});

/** §5.1, §5.3, from the receiver's state before the delivery. A witness checks only the term. */
function wouldAccept({ isWitness, node }, { term, entries: { prevPosition } }) {
  if (term < node.currentTerm) return false;
  return isWitness || prevPosition.index < node.log.snapshotPosition.index || node.log.entries.contains(prevPosition);
}

/**
 * Replays a run with one delivery in each line, and looks into the receiver before each. Returns a function that tells
 * whether the newest call that a reply answers was accepted.
 */
function oracleOf(cluster) {
  const replay = new Cluster({ nodes: 0 });
  const outcomes = new Map();
  const byText = new Map();
  const play = (line) => {
    const { servers } = replay.state.world;
    for (const { type, message } of replay.act(line).events) {
      if (type === "received" && message.type === "appendEntriesCall") {
        const call = parseMessage(message.text);
        const receiver = servers.find(({ id }) => Number(id) === message.to);
        const { currentTerm } = receiver.node;
        const header = call.term < currentTerm ? `${currentTerm} 0` : `${call.term} ${call.seqno}`;
        outcomes.set(`${message.to} ${message.from} ${header}`, wouldAccept(receiver, call));
      }
      const isNew = type === "sent" || (type === "lost" && message.id === 0);
      if (!isNew || !isReply(message) || line.startsWith("duplicate")) continue;
      const { term, seqno } = parseMessage(message.text);
      const known = byText.get(`${message.to} ${message.text}`) ?? new Set();
      byText.set(
        `${message.to} ${message.text}`,
        known.add(outcomes.get(`${message.from} ${message.to} ${term} ${seqno}`)),
      );
    }
  };
  for (let at = 0; at < cluster.state.lines; at += 1) {
    const line = cluster.history.line(at);
    if (line !== "deliver") play(line);
    else for (const { from, to } of [...replay.state.flights.values()]) play(`deliver ${from}->${to} next`);
  }
  replay.free();
  return ({ to, text }) => byText.get(`${to} ${text}`);
}

function interfere(cluster, random) {
  const pick = (list) => list[random(list.length)];
  const { nodes, messages, time } = cluster.snapshot();
  const node = pick(nodes);
  const message = pick(messages)?.id ?? 0;
  const act = pick([
    ...Array(8).fill(() => cluster.runUntil(time + random(40_000))),
    ...Array(4).fill(() => cluster.propose("x")),
    ...Array(2).fill(() => cluster.duplicate(message)),
    () => cluster.deliver(message),
    () => cluster.delay(message, random(100_000)),
    () => cluster.lose(message),
    () => cluster.act("deliver"),
    () => cluster.cut(node.id, cluster.leader ?? 1),
    () => cluster.cut(cluster.leader ?? 1, node.id),
    () => cluster.mend(),
    () => cluster.fireTimer(node.id),
    () => cluster.compactLog(node.id),
    () =>
      random(3) === 0 ? cluster.crash(node.id) : cluster.restart(nodes.find(({ role }) => role === "down")?.id ?? 1),
    () => cluster.seek(Math.max(0, time - random(30_000))),
  ]);
  try {
    act();
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
  }
}

/** Collects each reply that an event shows, or that runs into a cut link. */
const REPLIES = {
  initial: [],
  next: (replies, { events }) => replies.concat(events.flatMap(({ message }) => message ?? []).filter(isReply)),
};

test("in random runs, each mark agrees with the follower's state at the delivery of the call", (t) => {
  const counts = {};
  for (const seed of seedsUpTo(IS_LONG ? 150 : 8)) {
    const random = randomFrom(Math.imul(seed, 0x9e3779b9));
    const witnesses = Number(seed % 4 === 0);
    const options = { nodes: 3 + random(3), witnesses, seed, disk: random(3) * 6_000, nodeOptions: OPTIONS[seed % 3] };
    const cluster = new Cluster(options, REPLIES);
    let shown = [];
    for (let count = 0; count < 400; count += 1) {
      interfere(cluster, random);
      const { lines } = cluster.state;
      const { messages, blockedMessages } = cluster.snapshot();
      shown = shown.filter((moment) => moment.lines <= lines);
      shown.push({ lines, replies: [...messages, ...blockedMessages].filter(isReply) });
    }
    const outcomesOf = oracleOf(cluster);
    for (const reply of [...cluster.observed, ...shown.flatMap(({ replies }) => replies)]) {
      const sender = cluster.state.witnesses.has(reply.from) ? "witness" : "server";
      const kind = `${sender} ${reply.id < 0 ? "blocked" : reply.id === 0 ? "lost" : "sent"} ${reply.isAccepted}`;
      counts[kind] = (counts[kind] ?? 0) + 1;
      if (reply.isAccepted === undefined) continue;
      assert.ok(outcomesOf(reply).has(reply.isAccepted), `seed ${seed}: ${JSON.stringify(reply)}`);
    }
    cluster.free();
  }
  t.diagnostic(JSON.stringify(counts));
  if (process.env.RAFTBARE_SEED !== undefined) return;
  const kinds = ["server sent false", "server blocked true", "server blocked false", "witness sent true"];
  for (const kind of kinds) assert.ok(counts[kind] > 0, kind);
  assert.ok(counts["server sent undefined"] < counts["server sent true"] / 10, "most replies have a mark");
});
