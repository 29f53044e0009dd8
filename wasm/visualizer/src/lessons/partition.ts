import accept from "core:node/follower.rs/append_entries";
import commit from "core:node/leader.rs/commit_index_of";
import countVotes from "core:node/candidate.rs/count_votes";
import handleTerm from "core:node/term.rs/handle_term";
import { waitForClient, cluster, mend, send, split, until, wait } from "./cues.js";
import { isCutBetween } from "./goals.js";
import type { Lesson } from "./lesson.js";
import { allHave, follows, has, isNoted, nodesWithRole } from "./conditions.js";

export const partition: Lesson = {
  name: "partition",
  title: "A broken network",
  section: "§5.1, §5.2",
  steps: [
    {
      headline: "What if the network breaks between the [[leader]] and most other [[nodes|node]]?",
      explanation: "Nobody has crashed then, but no node can tell the difference.",
      script: [cluster(5, { seed: 11 }), until(has("leader", 5)), wait(120)],
      nodes: [5],
    },
    {
      headline: "Nodes 1, 2 and 3 no longer hear the leader, and elect node 2.",
      explanation:
        "This is a [[partition]]: all messages between the two groups are lost. Any node can begin [[term]] 2, but only a [[majority]] can elect its leader.",
      counts: [{ votesFor: 2 }],
      script: [split([1, 2, 3], [4, 5]), until(has("leader", 2))],
      nodes: [1, 2, 3],
      speed: 0.05,
      code: { excerpt: countVotes, lines: ["are_majority", "become_leader"] },
    },
    {
      headline: "Now there are two leaders, but of different terms.",
      explanation:
        "Node 5 has heard nothing of term 2, and cannot know that it is out of date. Such a leader is called stale.",
      script: [wait(30)],
      nodes: [2, 5],
    },
    {
      headline: "Both get a [[command]], but only the leader with a majority can [[commit]] it.",
      explanation:
        "Node 5 gets x = 7 to only two of five nodes, and gives its [[client]] no answer. Node 2 commits x = 8 with three of five.",
      counts: [
        { entry: "x = 7", knownTo: 5 },
        { entry: "x = 8", knownTo: 2 },
      ],
      script: [send(5, "x = 7"), wait(20), send(2, "x = 8"), until(isNoted(/x = 8 is committed/)), waitForClient],
      nodes: [2, 5],
      code: { excerpt: commit, lines: ["majority_index"] },
    },
    {
      headline: "The network heals, node 5 hears of term 2, and steps down.",
      explanation: "Its own term is over, so it becomes a [[follower]] at once.",
      script: [mend, until(follows(5, 2))],
      nodes: [5],
      code: { excerpt: handleTerm, lines: ["msg.term() > self.current_term", "become_follower"] },
    },
    {
      headline: "The uncommitted x = 7 is overwritten, and its client learns that it has failed.",
      explanation: "No promised [[entry]] is lost, and nothing was decided twice.",
      counts: [{ entry: "x = 7" }],
      script: [until(isNoted(/x = 7 is rejected/), allHave("x = 8")), waitForClient],
      nodes: [4, 5],
      code: { excerpt: accept, lines: ["self.take_over(entries)"] },
    },
  ],
  exercise: {
    headline: "Your turn: break the network so that two nodes believe that they lead.",
    explanation:
      "Under “Network”, choose the leader, and press “Split off”. Then press Play, and wait for an election.",
    drawer: "Network",
    speed: 0.05,
    script: [wait(60)],
    code: { excerpt: handleTerm, lines: ["msg.term() > self.current_term", "become_follower"] },
    goal: {
      isReached(moment) {
        const leaders = nodesWithRole(moment, "leader");
        return leaders.some((one) => leaders.some((other) => one < other && isCutBetween(moment, one, other)));
      },
    },
    done: "The one with the earlier term cannot commit. “Mend all” makes it step down.",
  },
};
