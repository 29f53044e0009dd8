// Power that fails: for all boards at once, in the middle of a write to the flash, and a processor that hangs.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Board } from "../src/board.js";
import type { Cluster } from "../src/cluster.js";
import { bootstrapped } from "./image.js";

/** One of the boards. */
function randomBoard(cluster: Cluster): Board {
  return cluster.board(1 + cluster.random.below(cluster.boards.length));
}

/** Power-cycles all boards at once. */
function cycle(cluster: Cluster): void {
  for (const board of cluster.boards) cluster.powerOff(board);
  cluster.run(500);
  for (const board of cluster.boards) cluster.powerOn(board);
}

test("all boards lose their power at once, and nothing is lost", () => {
  const cluster = bootstrapped(3, 11);
  // More than a snapshot's worth of entries.
  for (let at = 0; at < 90; at += 1) cluster.put(`key${at % 20}`, `value ${at}`);
  for (let round = 0; round < 3; round += 1) {
    cluster.put("round", `${round}`);
    cycle(cluster);
    assert.equal(cluster.get("round"), `${round}`);
  }
  for (let at = 70; at < 90; at += 1) assert.equal(cluster.get(`key${at % 20}`), `value ${at}`);
  const snapshots = cluster.boards.map((board) => /snapshot \d+\/(\d+)/.exec(cluster.ask(board, "status"))?.[1]);
  assert.ok(
    snapshots.every((index) => Number(index) >= 80),
    `${snapshots}`,
  );
});

test("a flash that is torn in a write recovers", () => {
  const cluster = bootstrapped(3, 12);
  for (let round = 0; round < 12; round += 1) {
    cluster.put("before", `${round}`);
    const victim = randomBoard(cluster);
    const leader = cluster.leader();
    const firstLine = leader.lines.length;
    leader.type(`put during ${round}`);
    cluster.tear(victim, "program");
    if (victim !== leader) {
      const isAnswered = (): boolean => leader.lines.slice(firstLine).some(({ text }) => text.startsWith("ok "));
      cluster.until("a majority to commit", isAnswered);
    }
    cluster.put("after", `${round}`);
    cluster.powerOn(victim);
    cluster.catchUp(victim);
    assert.equal(cluster.get("before"), `${round}`);
  }
});

test("a flash that is torn in an erase recovers", () => {
  const cluster = bootstrapped(3, 16);
  for (let round = 0; round < 12; round += 1) {
    const victim = randomBoard(cluster);
    cluster.powerOff(victim);
    cluster.put("missed", `${round}`);
    // The first write after a start begins a sector, which is erased before.
    cluster.powerOn(victim);
    cluster.tear(victim, "erase");
    cluster.put("after", `${round}`);
    cluster.powerOn(victim);
    cluster.catchUp(victim);
    assert.equal(cluster.get("missed"), `${round}`);
  }
});

test("all flashes are torn at once, and every acknowledged write survives", () => {
  const cluster = bootstrapped(3, 13);
  for (let round = 0; round < 12; round += 1) {
    let answered = round * 10;
    cluster.put("k", `${answered}`);
    const leader = cluster.leader();
    const firstLine = leader.lines.length;
    const asked = answered + 1;
    leader.type(`put k ${asked}`);
    // One of them writes just now; the others may, or have.
    cluster.tear(randomBoard(cluster), "program");
    if (leader.lines.slice(firstLine).some(({ text }) => text.startsWith("ok "))) answered = asked;
    cycle(cluster);
    const value = Number(cluster.get("k"));
    assert.ok(value >= answered && value <= asked, `${value} is neither ${answered} nor ${asked}`);
  }
});

test("power cuts at random moments lose no acknowledged write and no board", (t) => {
  const cluster = bootstrapped(3, 17);
  const { boards, random } = cluster;
  // Each round has two cuts.
  const rounds = process.env.RAFTBARE_LONG === undefined ? 10 : 500;
  const values = new Map<string, string>();
  let torn = 0;
  for (let round = 0; round < rounds; round += 1) {
    const key = `key${round % 20}`;
    cluster.put(key, `old${round}`);
    const leader = cluster.leader();
    const firstLine = leader.lines.length;
    const victims = random.below(3) === 0 ? boards : [randomBoard(cluster)];
    leader.type(`put ${key} new${round}`);
    // Once during the write, and once during the recovery.
    for (const ms of [12, 300]) {
      cluster.run(random.below(ms * 1000) / 1000);
      torn += victims.filter((board) => board.flashOperation !== undefined).length;
      for (const board of victims) cluster.powerOff(board);
      for (const board of victims) cluster.powerOn(board);
    }
    const answer = (): string | undefined =>
      leader.lines.slice(firstLine).find(({ text }) => !text.startsWith("*"))?.text;
    if (!victims.includes(leader)) cluster.until("the response", answer);
    const allowed = answer()?.startsWith("ok ") ? [`new${round}`] : [`new${round}`, `old${round}`];
    // All boards must apply this write.
    cluster.put("round", `${round}`);
    const value = cluster.get(key);
    assert.ok(allowed.includes(value), `${key} is ${value} in round ${round}`);
    values.set(key, value);
    const oldest = `key${(round + 1) % 20}`;
    if (values.has(oldest)) assert.equal(cluster.get(oldest), values.get(oldest));
    if (round % 100 === 99) console.log(`${round + 1} of ${rounds} rounds`);
  }
  t.diagnostic(`${torn} flash operations were torn`);
});

test("a power failure while the store is formatted leaves the old one whole", () => {
  const cluster = bootstrapped(3, 14);
  const victim = cluster.followers()[0] ?? cluster.leader();
  victim.type("format yes");
  cluster.tear(victim, "erase");
  cluster.put("k", "v");
  cluster.powerOn(victim);
  cluster.catchUp(victim);
  assert.equal(cluster.get("k"), "v");
});

test("the watchdog restarts a board that hangs, and `status` shows it", () => {
  const cluster = bootstrapped(3, 15);
  cluster.put("k", "1");
  const victim = cluster.leader();
  victim.hang();
  cluster.run(7000);
  assert.deepEqual(victim.restarts, []);
  cluster.run(2000);
  assert.deepEqual(victim.restarts, ["watchdog"]);
  assert.match(cluster.ask(victim, "status"), / start watchdog /);
  cluster.put("k", "2");
  assert.equal(cluster.get("k"), "2");
});
