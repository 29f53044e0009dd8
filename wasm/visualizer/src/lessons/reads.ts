import readIndex from "core:node/read.rs/read_index";
import readStatus from "core:node/read.rs/read_status";
import type { Moment } from "../engine/moment.js";
import { waitForClient, cluster, mend, read, readLocally, send, split, until, wait } from "./cues.js";
import type { Lesson } from "./lesson.js";
import { allAre, allHave, has } from "./conditions.js";

function hasNoWaitingRead({ reads }: Moment): boolean {
  return reads.every(({ status }) => status !== "waiting");
}

export const reads: Lesson = {
  name: "reads",
  title: "Reading the newest value",
  section: "§8, thesis §6.4",
  steps: [
    {
      headline: "A read changes nothing, so can the [[leader]] simply answer with its own value?",
      explanation: "That would need no [[entry]], and no message to other nodes. All three have x = 7.",
      script: [cluster(3, { seed: 1 }), until(has("leader", 1)), wait(60), send(1, "x = 7"), until(allHave("x = 7"))],
      nodes: [1],
    },
    {
      headline: "Node 1 is cut off, and the other two elect node 2.",
      explanation:
        "Node 1 hears nothing of [[term]] 2, and still believes that it leads. The [[client]] can reach both sides of the [[partition]].",
      counts: [{ votesFor: 2 }],
      script: [split([1], [2, 3]), until(has("leader", 2))],
      nodes: [2],
      speed: 0.05,
    },
    {
      headline: "Node 2 [[commits|commit]] x = 8, and tells the client so.",
      explanation: "From now on, no read may return 7. That promise makes reads [[linearizable]].",
      counts: [{ entry: "x = 8", knownTo: 2 }],
      script: [send(2, "x = 8"), until(allAre("committed")), waitForClient],
      nodes: [2],
    },
    {
      headline: "The client reads at node 1, and gets the old x = 7: a [[stale read]].",
      explanation: "No log is wrong. The mistake is that node 1 has answered without checking that it still leads.",
      script: [readLocally(1), waitForClient],
      nodes: [1],
      speed: 0.01,
    },
    {
      headline: "With [[read_index]], node 1 first asks the others whether it leads, so the read waits.",
      explanation:
        "A [[majority]] must reply to a [[heartbeat]] that was sent after the read arrived. The partition drops those of node 1.",
      counts: ["read"],
      script: [read(1), wait(60)],
      nodes: [1],
      speed: 0.01,
      code: { excerpt: readIndex, lines: ["let index =", "self.send_heartbeat()"] },
    },
    {
      headline: "The network heals, node 1 steps down, and the read fails instead of returning 7.",
      explanation: "A failed read does no harm: the client tries again at another node.",
      script: [mend, until(hasNoWaitingRead), waitForClient],
      nodes: [1],
      speed: 0.01,
      code: { excerpt: readStatus, lines: ["return ReadStatus::Lost"] },
    },
    {
      headline: "Node 2 gets a reply to its new heartbeat, and only then answers with x = 8.",
      explanation:
        "Two of three confirm that it leads, so the read is safe. A new leader must first commit an entry of its own term, to learn what is committed.",
      counts: ["read"],
      script: [read(2), until(hasNoWaitingRead), waitForClient],
      nodes: [2],
      speed: 0.01,
      code: { excerpt: readStatus, lines: [">= token.index", "is_answered_by_majority"] },
    },
  ],
  exercise: {
    headline: "Your turn, with two leaders again: get a read that returns the newest value.",
    explanation: "Click on the leader that reaches a majority, and press “Read”. Then press Play.",
    from: 4,
    counts: ["read"],
    nodes: [1],
    drawer: "Node",
    code: { excerpt: readStatus, lines: ["is_answered_by_majority"] },
    goal: {
      isReached: ({ reads }, start) => reads.some(({ number, status }) => number > start.requests && status === "done"),
    },
    done: "A majority has confirmed the leader that answered. A leader that is cut off never gets that far.",
  },
};
