import commit from "core:node/leader.rs/commit_index_of";
import propose from "core:node/leader.rs/propose";
import { waitForClient, cluster, crash, delay, send, until, wait } from "./cues.js";
import { getsCommitted } from "./goals.js";
import type { Lesson } from "./lesson.js";
import { allAre, allHave, has, isReplicated, isSending, reach } from "./conditions.js";

export const agreement: Lesson = {
  name: "agreement",
  title: "One value on three machines",
  section: "§2",
  isSimplified: true,
  steps: [
    {
      headline: "Three machines keep one value, x, so that it survives a crash.",
      explanation:
        "Each machine is a [[node]]. The one with the crown is the [[leader]]: it decides the order of all changes. The others are [[followers|follower]]. Nobody has set x yet.",
      script: [cluster(3, { seed: 1 }), until(has("leader", 1)), wait(128)],
    },
    {
      headline: "A [[client]] sends the [[command]] x = 7 to the leader.",
      explanation:
        "The leader adds the command to its [[log]], the row beside it. Its value does not change yet: the command is on one machine only.",
      counts: [{ entry: "x = 7", knownTo: 1 }],
      script: [send(1, "x = 7"), until(isSending(1, 3)), delay(1, 3, 45), wait(5)],
      nodes: [1],
      speed: 0.01,
      code: { excerpt: propose, lines: ["self.append(entry)", "prepare_broadcast"] },
    },
    {
      headline: "The leader copies x = 7 to the others, but the link to node 3 is slow.",
      explanation:
        "Node 2 writes the command to its [[disk]]. The leader learns that from the reply, the dot on its way. A cell is dashed until its node knows that it is final.",
      counts: [{ entry: "x = 7", knownTo: 1 }],
      script: [until(reach(3, 2)), wait(6)],
      nodes: [2, 3],
      speed: 0.01,
    },
    {
      headline: "When a [[majority]] has x = 7, the leader sets x and answers the client.",
      explanation:
        "Two of three are enough, so nobody waits for node 3. The command is now [[committed|commit]]: no crash can take it back. The lesson on figure 8 shows when a majority is not enough.",
      counts: [{ entry: "x = 7", knownTo: 1 }],
      script: [until(allAre("committed")), waitForClient],
      nodes: [1],
      speed: 0.01,
      code: { excerpt: commit, lines: ["majority_index"] },
    },
    {
      headline: "Node 3 catches up, and the followers set x, too: all three agree.",
      explanation: "They learn from the next [[heartbeat]] of the leader that x = 7 is committed.",
      counts: [{ entry: "x = 7", knownTo: 1 }],
      script: [until(allHave("x = 7"), isReplicated(1, 3))],
      nodes: [2, 3],
      speed: 0.01,
    },
    {
      headline: "The leader crashes, and the other two elect node 2.",
      explanation:
        "They notice the silence when a [[timer]], the ring around a follower, runs out. Node 1 keeps x = 7 on its disk, and only forgets that it is final.",
      counts: [{ votesFor: 2 }],
      script: [crash(1), until(has("leader", 2)), wait(30)],
      nodes: [2],
      speed: 0.05,
    },
    {
      headline: "The value has survived, and x = 8 succeeds without node 1.",
      explanation: "Two of three nodes are still a majority. The client only had to find the new leader.",
      counts: [{ entry: "x = 8", knownTo: 2 }],
      script: [send(2, "x = 8"), until(allHave("x = 8"))],
      nodes: [2],
    },
    {
      headline: "One node alone is not a majority, so the client must wait for x = 9.",
      explanation:
        "The leader cannot know whether the others have crashed, or work on without it. So it prefers no answer to a wrong one.",
      counts: [{ entry: "x = 9", knownTo: 2 }],
      script: [crash(3), send(2, "x = 9"), wait(60)],
      nodes: [2],
    },
  ],
  exercise: {
    headline: "Your turn: switch a node on again, so that x = 9 succeeds.",
    explanation: "Each row ends with a power button.",
    counts: [{ entry: "x = 9", knownTo: 2 }],
    goal: getsCommitted("x = 9"),
    done: "A node has caught up, so a majority has x = 9.",
  },
};
