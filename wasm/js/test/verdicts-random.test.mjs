// Unchanged code under seeded faults: no outcome changes, and no node stops at a command. `RAFTBARE_SEEDS` sets more runs.
import { scenario } from "./deployments.mjs";
import assert from "node:assert/strict";
import { Service } from "raftbare/service";
import { playFaults } from "./verdict-runs.mjs";

const SEEDS = Number(process.env.RAFTBARE_SEEDS ?? (process.env.RAFTBARE_LONG === undefined ? 2 : 30));

for (let seed = 1; seed <= SEEDS; seed += 1) {
  scenario(`kills, races and new versions, seed ${seed}`, (site) => playFaults(site, seed, [Service], false));

  scenario(`the same with full disks, seed ${seed}`, async (site) => {
    assert.ok((await playFaults(site, seed, [Service], true)) > 0, "no disk was full");
  });
}
