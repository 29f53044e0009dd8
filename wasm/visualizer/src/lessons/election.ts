import countVotes from "core:node/candidate.rs/count_votes";
import startElection from "core:node/candidate.rs/start_election";
import standForElection from "core:node/candidate.rs/stand_for_election";
import follow from "core:node/follower.rs/handle_append_entries_call";
import vote from "core:node/follower.rs/handle_request_vote_call";
import handleTerm from "core:node/term.rs/handle_term";
import { cluster, crash, restart, until, wait } from "./cues.js";
import type { Lesson } from "./lesson.js";
import { follows, has } from "./conditions.js";

export const election: Lesson = {
  name: "election",
  title: "Electing a leader",
  section: "§5.2",
  steps: [
    {
      headline: "Five [[nodes|node]] have just started, and need a [[leader]].",
      explanation:
        "All of them begin as [[followers|follower]]. The ring around each is its [[timer]], whose length is random: some have less time left.",
      script: [cluster(5, { seed: 11 }), wait(120)],
    },
    {
      headline: "The timer of node 5 runs out first, so it becomes a [[candidate]].",
      explanation: "It has heard no leader in time, and now tries to become the leader itself.",
      counts: [{ votesFor: 5 }],
      script: [until(has("candidate", 5))],
      nodes: [5],
      speed: 0.05,
      code: { excerpt: startElection, lines: ["RoleState::Candidate("] },
    },
    {
      headline: "The candidate begins [[term]] 1, and asks the others for their [[votes|vote]].",
      explanation:
        "A term is a time with at most one leader, and each term has a number. Node 5 votes for itself, and first writes that to its [[disk]].",
      counts: [{ votesFor: 5 }],
      script: [wait(12)],
      nodes: [5],
      speed: 0.005,
      code: { excerpt: standForElection, lines: ["votes.insert(self.id)", "call_for_votes"] },
    },
    {
      headline: "A node gives its one vote of a term to the first candidate with an up-to-date [[log]].",
      explanation:
        "Here that is node 5. A later lesson shows why the log matters. A node stores its vote before it answers, so that it never votes twice.",
      counts: [{ votesFor: 5 }],
      script: [wait(14)],
      nodes: [1, 2, 3, 4],
      speed: 0.005,
      code: { excerpt: vote, lines: ["let is_free", "set_voted_for"] },
    },
    {
      headline: "Three of five votes are a [[majority]]: node 5 is the leader.",
      explanation:
        "Any two majorities share a node, which votes only once, so no term has two leaders. The new cell is a [[no-op]] entry: each leader begins its term with one.",
      counts: [{ votesFor: 5 }],
      script: [until(has("leader", 5))],
      nodes: [5],
      speed: 0.005,
      code: { excerpt: countVotes, lines: ["are_majority", "become_leader"] },
    },
    {
      headline: "The leader sends [[heartbeats|heartbeat]], and each one resets a timer.",
      explanation: "While heartbeats arrive, no timer runs out, and no other node starts an election.",
      script: [wait(110)],
      nodes: [1, 2, 3, 4],
      code: { excerpt: follow, lines: ["set_election_timeout = true"] },
    },
    {
      headline: "The leader crashes, a timer runs out, and node 2 is elected for term 2.",
      explanation: "The others need not know what has happened to node 5: its silence is enough.",
      counts: [{ votesFor: 2 }],
      script: [crash(5), until(has("leader"))],
      nodes: [5],
      speed: 0.05,
    },
    {
      headline: "Node 5 returns and hears of term 2: the higher term always wins.",
      explanation: "It is a follower now. This one rule keeps old leaders from doing harm.",
      script: [restart(5), until(follows(5, 2)), wait(20)],
      nodes: [5],
      code: { excerpt: handleTerm, lines: ["msg.term() > self.current_term", "become_follower"] },
    },
  ],
  exercise: {
    headline: "Your turn: make node 3 the leader.",
    explanation: "Click on node 3, and press “Time out now”. Then press Play, and it asks for votes.",
    nodes: [3],
    drawer: "Node",
    code: { excerpt: startElection, lines: ["self.enter_term(", "RoleState::Candidate("] },
    goal: { isReached: has("leader", 3) },
    done: "Node 3 began a higher term, and a majority voted for it.",
  },
};
