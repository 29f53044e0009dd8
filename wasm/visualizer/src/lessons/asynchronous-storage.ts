import commit from "core:node/leader.rs/commit_index_of";
import propose from "core:node/leader.rs/propose";
import acknowledge from "core:node/storage.rs/acknowledge";
import persisted from "core:node/storage.rs/handle_log_persisted";
import take from "core:unstored_writes.rs/take_acknowledgement";
import type { Moment } from "../engine/moment.js";
import { waitForClient, cluster, crash, freezeDisk, options, restart, send, settings, until, wait } from "./cues.js";
import { getsCommitted } from "./goals.js";
import type { Lesson } from "./lesson.js";
import { allAre, has, node } from "./conditions.js";

/** The disk of a node has reported the log up to this index. */
function hasStored(id: number, index: number): (moment: Moment) => boolean {
  return (moment) => Number(node(moment, id)?.durableIndex ?? 0n) >= index;
}

export const asynchronousStorage: Lesson = {
  name: "asynchronous-storage",
  title: "Slow disks",
  section: "§5.3, thesis §10.2.1",
  steps: [
    {
      headline: "What can a [[node]] do while its [[disk]] is writing?",
      explanation: "Disks are slow. Sometimes one takes a second for a write that took a millisecond before.",
      script: [cluster(3, { seed: 11 }), until(has("leader", 1)), wait(80)],
      nodes: [1],
    },
    {
      headline: "A [[leader]] that waits for a frozen disk sends no [[heartbeats|heartbeat]], and is replaced.",
      explanation:
        "Node 1 still commits the [[entry]] of one [[command]], x = 7, and then stands still. That is safe, but the others elect node 2.",
      script: [freezeDisk(1), send(1, "x = 7"), until(has("leader", 2))],
      nodes: [1, 2],
      speed: 0.05,
    },
    {
      headline: "With [[asynchronous storage]], a node keeps working while its disk writes.",
      explanation:
        "All nodes have this option now, and a disk icon counts the pending writes of each. The disk of node 1 works again, but every write takes 40 ms.",
      script: [freezeDisk(1, false), options({ asynchronousStorage: true }), settings({ disk: 40_000 }), wait(160)],
      nodes: [2],
      drawer: "Setup",
      speed: 0.05,
    },
    {
      headline: "The leader sends x = 8 to its disk and to the others at the same time.",
      explanation: "That is safe: sending an entry does not say that it is stored.",
      counts: [{ entry: "x = 8", knownTo: 2 }],
      script: [send(2, "x = 8"), wait(8)],
      nodes: [2],
      drawer: "Messages",
      speed: 0.005,
      code: { excerpt: propose, lines: ["self.append(entry)", "prepare_broadcast"] },
    },
    {
      headline: "The [[followers|follower]] have x = 8 in memory, but hold back their answers.",
      explanation: "An answer promises that the entry survives a crash, which is not yet true.",
      counts: [{ entry: "x = 8", knownTo: 2 }],
      script: [wait(14)],
      nodes: [1, 3],
      drawer: "Node",
      speed: 0.005,
      code: { excerpt: acknowledge, lines: ["unstored.hold_acknowledgement"] },
    },
    {
      headline: "The leader, too, counts for x = 8 only when its own disk has reported.",
      explanation: "Its disk began first, and finishes first: one of three.",
      counts: [{ entry: "x = 8", knownTo: 2 }],
      script: [until(hasStored(2, 5)), wait(2)],
      nodes: [2],
      speed: 0.01,
      code: { excerpt: commit, lines: ["self.durable_index()"] },
    },
    {
      headline: "The other disks report, the answers leave, and x = 8 is [[committed|commit]].",
      explanation: "All disks worked at the same time, and no node stood still.",
      counts: [{ entry: "x = 8", knownTo: 2 }],
      script: [until(allAre("committed")), waitForClient],
      nodes: [1, 3],
      speed: 0.01,
      code: { excerpt: persisted, lines: ["release_acknowledgement", "advance_commit_index"] },
    },
    {
      headline: "Even with a frozen disk, the leader commits x = 9, which both followers have stored.",
      explanation: "Its heartbeats go on, and nodes 1 and 3 are a [[majority]].",
      counts: [{ entry: "x = 9", knownTo: 2 }],
      script: [freezeDisk(2), send(2, "x = 9"), until(allAre("committed")), wait(60)],
      nodes: [2],
      speed: 0.05,
      code: { excerpt: commit, lines: ["self.durable_index()"] },
    },
    {
      headline: "The leader crashes and loses x = 9, but the nodes that were counted still have it.",
      explanation: "Any new leader needs the [[vote]] of one of them. Node 1 takes over.",
      counts: [{ entry: "x = 9" }],
      script: [crash(2), freezeDisk(2, false), until(has("leader", 1))],
      nodes: [2, 1],
      speed: 0.05,
      code: { excerpt: take, lines: ["position.index <= self.durable"] },
    },
    {
      headline: "Node 2 returns, and gets x = 9 again: no promise was broken.",
      explanation: "It never acknowledged anything that its disk did not have.",
      counts: [{ entry: "x = 9" }],
      script: [restart(2), until(hasStored(2, 7)), wait(20)],
      nodes: [2],
      speed: 0.05,
    },
  ],
  exercise: {
    headline: "Your turn: two disks are frozen, and x = 10 waits, so get it committed.",
    explanation: "Click on node 2 or 3, and press “Thaw the disk”. Then press Play.",
    counts: [{ entry: "x = 10", knownTo: 1 }],
    script: [freezeDisk(2), freezeDisk(3), send(1, "x = 10"), wait(80)],
    nodes: [3],
    drawer: "Node",
    speed: 0.05,
    code: { excerpt: acknowledge, lines: ["unstored.hold_acknowledgement"] },
    goal: getsCommitted("x = 10"),
    done: "Two of three disks are enough. The last one can take as long as it likes.",
  },
};
