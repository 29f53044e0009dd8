import preVote from "core:node/pre_vote.rs/answer_pre_vote";
import startPreVote from "core:node/pre_vote.rs/start_pre_vote";
import tickQuorumCheck from "core:node/leader.rs/tick_quorum_check";
import disruptive from "core:node/term.rs/is_disruptive";
import handleTerm from "core:node/term.rs/handle_term";
import { cluster, mend, options, split, until, wait } from "./cues.js";
import type { Start } from "../engine/goal.js";
import type { Moment } from "../engine/moment.js";
import { isCutBetween, notesSince } from "./goals.js";
import type { Lesson } from "./lesson.js";
import { has, isNoted } from "./conditions.js";

/** A leader that is cut off has stepped down for lack of answers, and does not lead again. */
function hasSteppedDown(moment: Moment, start: Start): boolean {
  const ids = notesSince(moment, start, /no longer leads: no majority has answered/).flatMap(({ nodes }) => nodes);
  return ids.some(
    (id) => !has("leader", id)(moment) && [...moment.outline.keys()].some((other) => isCutBetween(moment, id, other)),
  );
}

export const stableLeadership: Lesson = {
  name: "stable-leadership",
  title: "Leaders that last",
  section: "§6, thesis §9.6, §6.2",
  steps: [
    {
      headline: "Somebody pulls the network cable of node 3.",
      explanation:
        "It no longer hears the [[heartbeats|heartbeat]] of the [[leader]]. This lesson is about the harm that it does when it returns.",
      script: [cluster(5, { seed: 11 }), until(has("leader", 5)), wait(100), split([3], [1, 2, 4, 5])],
      nodes: [3],
    },
    {
      headline: "Node 3 asks for [[votes|vote]] again and again, and its [[term]] grows with each try.",
      explanation: "Nobody hears it, so it never wins.",
      counts: [{ votesFor: 3 }],
      script: [until(({ outline }) => outline.get(3)!.currentTerm >= 4n), wait(60)],
      nodes: [3],
      speed: 0.1,
    },
    {
      headline: "When the cable is back, that higher term deposes a healthy leader.",
      explanation: "A higher term always wins, so an election follows that nobody needed.",
      script: [mend, until(isNoted(/5 no longer leads/), has("leader"))],
      nodes: [3, 5],
      speed: 0.05,
      code: { excerpt: handleTerm, lines: ["msg.term() > self.current_term", "become_follower"] },
    },
    {
      headline: "With [[pre-vote]], a node asks who would vote for it before it raises its term.",
      explanation: "This belongs to the option “stable leadership”, which all nodes have from now on.",
      script: [options({ stableLeadership: { silentTimeouts: 8 } }), wait(120)],
      drawer: "Setup",
      code: { excerpt: startPreVote, lines: ["MessageKind::PreVote", "self.call_for_votes"] },
    },
    {
      headline: "Now node 1 is cut off, and keeps asking, but its term stays the same.",
      explanation: "Nobody answers, so it never stands for election.",
      counts: [{ votesFor: 1 }],
      script: [split([1], [2, 3, 4, 5]), until(has("candidate", 1)), wait(500)],
      nodes: [1],
      speed: 0.1,
      code: { excerpt: startPreVote, lines: ["MessageKind::PreVote", "self.call_for_votes"] },
    },
    {
      headline: "Node 1 returns, and simply follows the leader again.",
      explanation: "A node that hears a leader votes for nobody else, so the others have noticed nothing.",
      script: [mend, until(has("follower", 1)), wait(60)],
      nodes: [1],
      speed: 0.05,
      code: { excerpt: preVote, lines: ["let has_leader", "!has_leader"] },
    },
    {
      headline: "In return, a leader that no [[majority]] answers must step down on its own.",
      explanation: "Otherwise, nodes could keep a leader that cannot commit, and all would wait forever.",
      drawer: "Setup",
      code: { excerpt: tickQuorumCheck, lines: ["check_quorum", "silent_timeouts"] },
    },
  ],
  exercise: {
    headline: "Your turn: cut the leader off from the others, and watch it step down.",
    explanation:
      "Under “Network”, choose the leader, and press “Split off”. Then press Play, and wait for half a simulated second.",
    drawer: "Network",
    speed: 0.1,
    code: { excerpt: disruptive, lines: ["stable_leadership.is_some()", "has_contact ||"] },
    goal: { isReached: hasSteppedDown },
    done: "It no longer leads, so it can tell its clients to go elsewhere.",
  },
};
