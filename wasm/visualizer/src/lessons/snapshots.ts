import install from "core:node/snapshot.rs/handle_snapshot_installed";
import accepts from "core:node/snapshot.rs/accepts_snapshot";
import repair from "core:node/leader.rs/repair_follower";
import type { Moment } from "../engine/moment.js";
import { cluster, crash, restart, send, takeSnapshot, until, wait } from "./cues.js";
import { notesSince } from "./goals.js";
import type { Lesson } from "./lesson.js";
import { allHave, has, node } from "./conditions.js";

function snapshotOf(moment: Moment, id: number): bigint {
  return node(moment, id)?.log.snapshotPosition.index ?? 0n;
}

export const snapshots: Lesson = {
  name: "snapshots",
  title: "Logs that do not grow forever",
  section: "§7",
  steps: [
    {
      headline: "Every [[command]] makes the [[log]] longer, until no [[disk]] can hold it.",
      explanation:
        "A [[node]] that starts would also take days to apply it all. Here, node 1 is the [[leader]], and node 3 is switched off.",
      script: [cluster(3, { seed: 5 }), until(has("leader", 1)), wait(60), crash(3), wait(20)],
      nodes: [1, 3],
    },
    {
      headline: "A [[client]] sends three commands, but only their result matters: x = 9.",
      explanation: "Nodes 1 and 2 are a [[majority]], so the commands are [[committed|commit]] and applied.",
      counts: [{ entry: "x = 9", knownTo: 1 }],
      script: [send(1, "x = 7"), send(1, "x = 8"), send(1, "x = 9"), until(allHave("x = 9"))],
      nodes: [1, 2],
    },
    {
      headline: "Node 1 saves that result as a [[snapshot]], and drops the [[entries|entry]].",
      explanation: "The result of many commands is much smaller than the list of them.",
      script: [takeSnapshot(1), wait(15)],
      nodes: [1],
      code: { excerpt: install, lines: ["self.log.compact"] },
    },
    {
      headline: "Only committed entries go into a snapshot, because it is never taken back.",
      explanation:
        "A snapshot also has the position where it ends, and the list of members. Each node takes one when it likes, and asks nobody.",
      nodes: [1],
      code: { excerpt: accepts, lines: ["contains(position)", "position.index > self.commit_index"] },
    },
    {
      headline: "Node 3 returns, and needs entries that the leader no longer has.",
      explanation: "The leader finds that out with its next [[heartbeat]].",
      script: [
        restart(3),
        until(({ flights }) => [...flights.values()].some(({ payload }) => payload.type === "snapshot")),
      ],
      nodes: [3],
      code: { excerpt: repair, lines: ["Repair::Snapshot", "install_snapshots"] },
    },
    {
      headline: "So the leader sends its snapshot, and node 3 has x = 9 at once.",
      explanation: "From there on, node 3 gets entries as usual.",
      script: [until((moment) => snapshotOf(moment, 3) > 0n), wait(20)],
      nodes: [3],
      speed: 0.01,
      code: { excerpt: install, lines: ["self.log.compact", "commit_index.max"] },
    },
  ],
  exercise: {
    headline: "Your turn: node 2 still has its whole log, so let it take a snapshot.",
    explanation: "Click on node 2, and press “Snapshot”.",
    nodes: [2],
    drawer: "Node",
    code: { excerpt: install, lines: ["self.log.compact"] },
    goal: { isReached: (moment, start) => notesSince(moment, start, /^2 took a snapshot/).length > 0 },
    done: "Each node keeps its own log short, whether it leads or not.",
  },
};
