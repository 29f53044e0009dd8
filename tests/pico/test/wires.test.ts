// Wires that damage bits, are pulled out, and are put back.
import assert from "node:assert/strict";
import { test } from "node:test";
import { bootstrapped } from "./image.js";

test("bit errors cost frames, and nothing else", (t) => {
  const cluster = bootstrapped(3, 21);
  // One bit in 2000: of the frames of 60 bytes each fourth one is damaged.
  for (const cable of cluster.cables) cable.bitErrorRate = 1 / 2000;
  for (let at = 0; at < 30; at += 1) cluster.put("k", `${at}`);
  for (const cable of cluster.cables) cable.bitErrorRate = 0;
  assert.equal(cluster.get("k"), "29");
  const damaged = cluster.boards.map((board) => cluster.statusNumber(board, "damaged"));
  const bytes = cluster.cables.reduce((sum, cable) => sum + cable.damaged, 0);
  t.diagnostic(`${bytes} damaged bytes, frames found damaged: ${damaged.join(", ")}`);
  assert.ok(bytes > 15 && damaged.every((count) => count > 0), `${bytes}, ${damaged}`);
});

test("a cable is pulled out: frames are routed through the third board", () => {
  const cluster = bootstrapped(3, 22);
  const leader = cluster.leader();
  const [near, far] = cluster.followers();
  assert.ok(near !== undefined && far !== undefined);
  cluster.run(1000);
  const damaged = cluster.statusNumber(near, "damaged");
  const passed = cluster.statusNumber(far, "passed");
  cluster.cable(leader.id, near.id).cut(cluster.now);
  cluster.put("k", "1");
  cluster.run(2000);
  assert.equal(cluster.leader(), leader, "this must not end a leadership");
  assert.ok(cluster.statusNumber(far, "passed") > passed + 20);
  // The frame that was just on the wire; an open end is quiet.
  assert.ok(cluster.statusNumber(near, "damaged") <= damaged + 1);
  const link = new RegExp(` ${near.id}:(\\d)`).exec(cluster.ask(leader, "peers"))?.[1];
  cluster.cable(leader.id, near.id).repair();
  cluster.run(2000);
  const repairedLink = new RegExp(` ${near.id}:(\\d)`).exec(cluster.ask(leader, "peers"))?.[1];
  assert.ok(link !== undefined && repairedLink !== undefined && link !== repairedLink, `${link}, ${repairedLink}`);
  cluster.put("k", "2");
});

test("a leader without wires commits nothing, and its entry is replaced", () => {
  const cluster = bootstrapped(3, 23);
  cluster.put("k", "1");
  const old = cluster.leader();
  const cables = cluster.cables.filter((cable) => cable.connects(old));
  for (const cable of cables) cable.cut(cluster.now);
  assert.match(cluster.ask(old, "put k stale"), /^error no majority has answered within \d+ ms/);
  const others = cluster.boards.filter((board) => board !== old);
  cluster.until("another leader", () => others.includes(cluster.leader()));
  assert.match(cluster.ask(cluster.leader(), "put k 2"), /^ok changed at /);
  for (const cable of cables) cable.repair();
  cluster.catchUp(old);
  assert.equal(cluster.get("k"), "2");
  assert.doesNotMatch(cluster.transcript(), /\* \d+\/\d+ put k stale/);
});
