// Three boards: first start, elections, commits and reads, LEDs, and performance.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Cluster } from "../src/cluster.js";
import { bootstrapped, image } from "./image.js";

test("new boards wait to be formatted, then bootstrap a cluster and commit", () => {
  const cluster = new Cluster(image(), 3, 1);
  cluster.run(2000);
  for (const board of cluster.boards) {
    assert.match(cluster.ask(board, "status"), new RegExp(`^ok node ${board.id} .* start power .*: there is no store`));
    assert.match(cluster.ask(board, "put k v"), /^error there is no store yet: `format`\. /);
    assert.equal(cluster.statusNumber(board, "out"), 0, "without a store a board sends no message to a node");
  }
  cluster.found();
  cluster.put("colour", "green");
  cluster.expect("* 1/3 put colour green");
  assert.equal(cluster.get("colour"), "green");
  const isQuiet = cluster.boards.every((board) => board.pullsUp(0) && board.pullsUp(1));
  assert.ok(isQuiet, "what comes in by an open wire is noise, unless the pin pulls it up");
  const [follower] = cluster.followers();
  assert.ok(follower);
  assert.equal(cluster.ask(follower, "put k v"), `error this node does not lead: try at node ${cluster.leader().id}`);
  assert.match(cluster.ask(follower, "no such"), /^error no such command; there are: put KEY VALUE /);
});

test("a computer can identify the boards, and shows the input", () => {
  const cluster = new Cluster(image(), 3, 5);
  cluster.run(100);
  const names = cluster.boards.map((board) => {
    let name: string | undefined;
    board.readSerialNumber((text) => (name = text));
    return cluster.until("a serial number", () => name);
  });
  assert.deepEqual(names, ["node1", "node2", "node3"]);
  const [board] = cluster.boards;
  assert.ok(board);
  cluster.ask(board, "help");
  assert.deepEqual(board.echoes, ["* > help"]);
});

test("every line of a paste is answered", () => {
  const cluster = bootstrapped(3, 6);
  const leader = cluster.leader();
  const firstLine = leader.lines.length;
  leader.type(Array.from({ length: 50 }, (_, at) => `put key${at % 20} value ${at}`).join("\r\n"));
  const answers = (): string[] =>
    leader.lines.slice(firstLine).flatMap(({ text }) => (text.startsWith("*") ? [] : [text.replace(/ at .*/, "")]));
  cluster.until("50 answers", () => answers().length >= 50);
  assert.deepEqual(new Set(answers()), new Set(["ok added", "ok changed"]));
  assert.equal(cluster.get("key9"), "value 49");
});

test("a node whose power fails is replaced, comes back, and catches up", () => {
  const cluster = bootstrapped(3, 2);
  cluster.put("colour", "green");
  const old = cluster.leader();
  const since = cluster.now;
  cluster.powerOff(old);
  const next = cluster.leader();
  assert.notEqual(next, old);
  // At most two timeouts of a second, one more for a split vote, and what it takes to settle.
  assert.ok(cluster.now - since < 3.5e9, `${(cluster.now - since) / 1e9} s`);
  cluster.put("colour", "blue");
  cluster.powerOn(old);
  cluster.expect("put colour green", [old]);
  cluster.expect("put colour blue", [old]);
  // The returning board does not replace the leader.
  cluster.run(3000);
  assert.equal(cluster.leader(), next);
  assert.equal(cluster.get("colour"), "blue");
});

test("the LED of the leader is on, and those of the followers blink", () => {
  const cluster = bootstrapped(3, 3);
  cluster.run(1000);
  const before = cluster.boards.map((board) => board.lampTime(cluster.now));
  cluster.run(10_000);
  cluster.boards.forEach((board, at) => {
    const share = (board.lampTime(cluster.now) - (before[at] ?? 0)) / 10e9;
    const [min, max] = board === cluster.leader() ? [0.93, 0.97] : [0.04, 0.06];
    assert.ok(share > min && share < max, `node ${board.id}: ${share}`);
  });
});

test("commits are quick, and an idle board sleeps", (t) => {
  const cluster = bootstrapped(3, 4);
  const leader = cluster.leader();
  const before = { now: cluster.now, bytes: cluster.bytes };
  const times = Array.from({ length: 100 }, (_, at) => {
    const since = cluster.now;
    assert.match(cluster.ask(leader, `put k ${at}`), /^ok /);
    return (cluster.now - since) / 1e6;
  });
  const seconds = (cluster.now - before.now) / 1e9;
  const bytes = (cluster.bytes - before.bytes) / times.length;
  times.sort((one, other) => one - other);
  const [median = 0, slowest = 0] = [times[50], times[99]];
  cluster.run(1000);
  const busy = cluster.boards.map((board) => board.busyTime);
  cluster.run(10_000);
  const load = Math.max(...cluster.boards.map((board, at) => (board.busyTime - (busy[at] ?? 0)) / 10e9));
  t.diagnostic(
    `${(100 / seconds).toFixed(0)} commits a second, one after the other; half within ${median.toFixed(1)} ms, ` +
      `all within ${slowest.toFixed(0)} ms; ${bytes.toFixed(0)} bytes on all wires for each`,
  );
  t.diagnostic(`idle, a processor of 125 MHz is busy for ${(100 * load).toFixed(2)} % of the time`);
  assert.ok(median < 25 && slowest < 1000, `${median} ms, ${slowest} ms`);
  assert.ok(load < 0.03, `${load}`);
});
