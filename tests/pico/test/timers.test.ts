import assert from "node:assert/strict";
import { test } from "node:test";
import { Cluster } from "../src/cluster.js";
import { MS } from "../src/ring.js";
import { image } from "./image.js";

test("timers do not stand still after a lost alarm, while frames keep the node awake", () => {
  const cluster = new Cluster(image(), 3, 71);
  cluster.found();
  for (const board of cluster.followers()) {
    cluster.until("a sleeping board", () => board.hasAlarm && board.next > cluster.now + 5 * MS);
    board.loseAlarm();
    assert.ok(!board.hasAlarm);
    cluster.run(1200);
    cluster.until("a new alarm", () => board.hasAlarm);
  }
});
