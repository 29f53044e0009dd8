import preVote from "core:node/pre_vote.rs/answer_pre_vote";
import position from "core:witness/leading.rs/position";
import follow from "core:witness/voter.rs/follow";
import { LogPosition } from "raftbare/simulator";
import type { Start } from "../engine/goal.js";
import { WITH_WITNESS } from "../engine/new-cluster.js";
import type { Moment } from "../engine/moment.js";
import { waitForClient, cluster, crash, loseAll, restart, send, timeOut, until, wait } from "./cues.js";
import type { Lesson } from "./lesson.js";
import { allAre, commits, has, isNoted } from "./conditions.js";

/** Server 1 is down, and lacks a command that the user has got committed. */
function standsIn({ outline, requests, world }: Moment, start: Start): boolean {
  if (outline.get(1) !== undefined) return false;
  const last = world.server(1n)!.disk.log.lastPosition;
  return requests.some(
    ({ number, kind, position, status }) =>
      number > start.requests &&
      kind === "command" &&
      status === "committed" &&
      LogPosition.compare(position!, last) > 0,
  );
}

export const witness: Lesson = {
  name: "witness",
  title: "Two servers and a witness",
  section: "not in the paper; builds on §5.4.1",
  steps: [
    {
      headline: "Two servers need a third voter, but it can be tiny: a [[witness]].",
      explanation:
        "A [[majority]] of two is both, so the loss of either server would stop everything. Node 3, the square, votes without having the data.",
      script: [cluster(3, { ...WITH_WITNESS, seed: 3 }), timeOut(1), until(has("leader", 1)), wait(150)],
      nodes: [3],
    },
    {
      headline: "The witness stores only its [[term]], its [[vote]], and the [[position]] of one [[entry]].",
      explanation:
        "So far it needs no position. It has no [[log]] and no [[commands|command]], so a microcontroller is large enough for it.",
      nodes: [3],
      drawer: "Node",
    },
    {
      headline: "While both servers store x = 7 and x = 8, the witness is idle.",
      explanation:
        "The servers are a majority. The witness gets only [[heartbeats|heartbeat]] and writes nothing, so it is never ahead of a server.",
      counts: [{ entry: "x = 8", knownTo: 1 }],
      script: [send(1, "x = 7"), send(1, "x = 8"), until(allAre("committed"), commits(2, 4)), wait(20)],
      nodes: [3],
      code: { excerpt: position, lines: ["do_servers_keep_up"] },
    },
    {
      headline: "The [[leader]] crashes, and the witness votes for the other server.",
      explanation: "Server 2 has all entries, and the witness knows of no newer one.",
      counts: [{ votesFor: 2 }],
      script: [crash(1), until(has("leader", 2))],
      nodes: [2, 3],
      speed: 0.05,
    },
    {
      headline: "The witness stands in for server 1: it stores the position of x = 9.",
      explanation: "That counts for the majority, so the command is [[committed|commit]].",
      counts: [{ entry: "x = 9", knownTo: 2 }],
      script: [until(commits(2, 5)), send(2, "x = 9"), until(allAre("committed")), waitForClient],
      nodes: [3, 2],
      code: { excerpt: follow, lines: ["is_its_entry &&", "keep_only"] },
    },
    {
      headline: "This has a price: x = 9 is on one [[disk]] only.",
      explanation:
        "If the disk of server 2 is destroyed now, the command is lost. The witness has its position, but not its content.",
      counts: [{ entry: "x = 9" }],
      nodes: [2],
    },
    {
      headline: "If server 1 returns alone, the witness refuses to vote for it.",
      explanation:
        "The witness knows a newer position. Server 1 must wait: as the leader, it would overwrite a committed command.",
      script: [crash(2), loseAll, restart(1), until(isNoted(/3 would not vote for 1: it has stored/)), wait(100)],
      nodes: [1, 3],
      speed: 0.05,
      code: { excerpt: preVote, lines: ["is_up_to_date"] },
    },
    {
      headline: "Server 2 returns, is elected, and copies the missing entries to server 1.",
      explanation: "No command was lost, and the witness is idle again.",
      script: [restart(2), until(has("leader", 2), commits(1, 7)), wait(20)],
      nodes: [2, 1],
      speed: 0.1,
    },
    {
      headline: "To spare its flash, the witness gives a busy leader a grant to commit alone.",
      explanation:
        "After six positions, it stores the grant. Then it acknowledges entries such as x = 19 without writing, and would not vote for server 1.",
      counts: [{ entry: "x = 19", knownTo: 2 }],
      script: [
        crash(1),
        ...Array.from({ length: 10 }, () => [send(2, 1), until(allAre("committed"))]).flat(),
        waitForClient,
      ],
      nodes: [3, 2],
      speed: 0.2,
      code: { excerpt: follow, lines: ["self.alone = "] },
    },
  ],
  exercise: {
    from: 7,
    headline: "Your turn, with both servers back: stop server 1, and get a command committed.",
    explanation:
      "Press the power button of node 1. Then click on the client. The leader waits some heartbeats for server 1.",
    nodes: [1],
    speed: 0.1,
    goal: { isReached: standsIn },
    done: "The witness has stood in for server 1, which cannot lead until it has caught up.",
  },
};
