import append from "core:node/follower.rs/append_entries";
import commit from "core:node/leader.rs/commit_index_of";
import propose from "core:node/leader.rs/propose";
import { waitForClient, cluster, crash, delay, send, until, wait } from "./cues.js";
import { getsCommitted } from "./goals.js";
import type { Lesson } from "./lesson.js";
import { allAre, allHave, has, isReplicated, isSending, reach } from "./conditions.js";

export const replication: Lesson = {
  name: "replication",
  title: "Copying and committing",
  section: "§5.3",
  steps: [
    {
      headline: "Each [[node]] has a copy of the [[log]], and only the [[leader]] adds to it.",
      explanation:
        "The same commands in the same order lead to the same value. The first two cells are for Raft itself: the members, and the [[no-op]] of [[term]] 1.",
      script: [cluster(5, { seed: 11 }), until(has("leader", 5)), wait(125)],
      nodes: [5],
    },
    {
      headline: "The leader makes a new [[entry]] of the [[command]] x = 7, and sends it to all others.",
      explanation:
        "An entry has an index, above its column, and the term in which it was made, which gives it its colour.",
      counts: [{ entry: "x = 7", knownTo: 5 }],
      script: [send(5, "x = 7"), until(isSending(5, 1)), delay(5, 1, 45), delay(5, 2, 45), wait(8)],
      nodes: [5],
      speed: 0.005,
      code: { excerpt: propose, lines: ["self.append(entry)", "prepare_broadcast"] },
    },
    {
      headline: "Two [[followers|follower]] write x = 7 to their [[disks|disk]], and only then answer.",
      explanation:
        "So an acknowledged entry survives a crash. The leader counts a follower when its answer arrives. The links to nodes 1 and 2 are slow.",
      counts: [{ entry: "x = 7", knownTo: 5 }],
      script: [until(reach(3, 3, 4)), wait(4)],
      nodes: [3, 4],
      speed: 0.005,
      code: { excerpt: append, lines: ["self.take_over(entries)"] },
    },
    {
      headline: "A [[majority]] has x = 7, so it is [[committed|commit]]: the [[client]] gets its answer.",
      explanation:
        "Nodes 1 and 2 still lack the entry, but it can no longer be lost. Only now does the leader apply the command to its value.",
      counts: [{ entry: "x = 7", knownTo: 5 }],
      script: [until(allAre("committed")), waitForClient],
      nodes: [5],
      speed: 0.005,
      code: { excerpt: commit, lines: ["majority_index"] },
    },
    {
      headline: "The slow nodes catch up, and a [[heartbeat]] tells all followers to apply x = 7.",
      explanation: "A filled cell means that this node knows the entry to be committed.",
      counts: [{ entry: "x = 7", knownTo: 5 }],
      script: [until(allHave("x = 7"), isReplicated(5, 3))],
      nodes: [1, 2, 3, 4],
      speed: 0.01,
      code: { excerpt: append, lines: ["self.commit_index ="] },
    },
    {
      headline: "Two nodes crash, and the other three still commit x = 8.",
      explanation: "Three of five are a majority, so a cluster of five can do without any two of its nodes.",
      counts: [{ entry: "x = 8", knownTo: 5 }],
      script: [crash(1, 2), send(5, "x = 8"), until(allHave("x = 8"))],
      nodes: [3, 4, 5],
      code: { excerpt: commit, lines: ["majority_index"] },
    },
    {
      headline: "After a third crash, x = 9 reaches only two of five logs, and must wait.",
      explanation: "The leader accepts the command, but does not promise what it could not keep.",
      counts: [{ entry: "x = 9", knownTo: 5 }],
      script: [crash(3), send(5, "x = 9"), wait(60)],
      nodes: [4, 5],
      code: { excerpt: commit, lines: ["majority_index"] },
    },
  ],
  exercise: {
    headline: "Your turn: get x = 9 committed.",
    explanation: "A majority needs one more node. Press the power button of node 1, 2 or 3.",
    counts: [{ entry: "x = 9", knownTo: 5 }],
    code: { excerpt: commit, lines: ["majority_index"] },
    goal: getsCommitted("x = 9"),
    done: "A node got what it had missed, so a majority has the entry.",
  },
};
