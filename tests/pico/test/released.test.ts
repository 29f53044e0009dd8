// Today's firmware on the stores of 0.1.6, which have neither a cluster ID nor a commit index.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Cluster } from "../src/cluster.js";
import { image } from "./image.js";
import { playOn } from "./play.js";
import { bootFrom } from "./released.js";

const lights = (): Cluster => new Cluster(image("RAFTBARE_LIGHTS_UF2"), 3, 1);

/** The lights show only the parity of the presses, so this checks that no entry is missing. */
function assertApplied(cluster: Cluster, ids: readonly number[], index: number): void {
  for (const id of ids) {
    const applied = cluster.statusNumber(cluster.board(id), "applied");
    assert.ok(applied >= index, `node ${id} has applied ${applied} entries\n${cluster.transcript()}`);
  }
}

test("a service of 0.1.6 keeps its state, gets a cluster ID, and then refuses a store without one", () => {
  const cluster = lights();
  // Alone, a board shows the state of its snapshot.
  playOn(cluster, "kill all");
  bootFrom(cluster, "lights", [3]);
  playOn(cluster, `type 3 get stale\nexpect 3 "ok on (stale)"`);

  bootFrom(cluster, "lights", [1, 2]);
  playOn(cluster, "expect all GP15 high");
  assertApplied(cluster, [1, 2, 3], 95);
  playOn(
    cluster,
    `type 3 toggle
    expect all GP15 low
    type 2 toggle
    expect all GP15 high
    wait 1 s
    type all status
    expect all "* cluster ID"
    expect all "members 1 2 3 healthy"`,
  );

  // The other cluster has a higher term, and its lights are off.
  cluster.checker.forgetHistory();
  bootFrom(cluster, "other-cluster", [2]);
  playOn(
    cluster,
    `expect 1 "node 2 belongs to another cluster"
    expect 2 "belongs to another cluster"
    expect 1 GP15 high for 100 ms
    expect 2 GP15 low for 100 ms`,
  );
});

test("the survivors of a service of 0.1.6 replace their dead member", () => {
  const cluster = lights();
  bootFrom(cluster, "dead-member", [1, 3]);
  playOn(cluster, "kill 2\nexpect 1 GP15 high\nexpect 3 GP15 high");
  assertApplied(cluster, [1, 3], 7);
  playOn(
    cluster,
    `type 1 status
    expect 1 "no cluster ID yet"
    start 2
    type 1 replace 2
    expect 1 "ok node 2 is replaced"
    expect 2 GP15 high
    type 2 status
    expect 2 "* cluster ID"
    kill 3
    type 2 toggle
    expect 2 "ok toggled"
    expect 1 GP15 low`,
  );
});

test("the settings firmware of 0.1.6 keeps its settings, and gets a cluster ID", () => {
  const cluster = new Cluster(image(), 3, 1);
  bootFrom(cluster, "settings", [1, 2, 3]);
  for (let write = 70; write < 90; write += 1) assert.equal(cluster.get(`key${write % 20}`), `value${write}`);
  cluster.put("key0", "new");
  cluster.run(1000);
  for (const board of cluster.boards) cluster.ask(board, "peers");
  cluster.expect("* cluster ID");
});
