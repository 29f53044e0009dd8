import vote from "core:node/follower.rs/handle_request_vote_call";
import takeOver from "core:node/follower.rs/take_over";
import commit from "core:node/leader.rs/commit_index_of";
import { LogPosition } from "raftbare/simulator";
import type { Moment } from "../engine/moment.js";
import { waitForClient, crash, flaw, fromDisks, named, restart, send, settings, timeOut, until, wait } from "./cues.js";
import type { Lesson } from "./lesson.js";
import { allAre, has, lastTerms } from "./conditions.js";

const COUNTS = [{ entry: "x = 8" }, { votesFor: 5 }];

/** Node 5 has tried again under the rule: it leads, or all running nodes have heard its request, and one has refused it. */
function hasTriedAgain(moment: Moment): boolean {
  const candidate = moment.outline.get(5);
  if (candidate === undefined || moment.flaw !== undefined) return false;
  const others = [1, 2, 3, 4].flatMap((id) => moment.outline.get(id) ?? []);
  const isRefused =
    candidate.currentTerm > 3n &&
    others.every(({ currentTerm }) => currentTerm === candidate.currentTerm) &&
    others.some(({ lastPosition }) => LogPosition.compare(lastPosition, candidate.lastPosition) > 0);
  return candidate.role === "leader" || (candidate.role === "candidate" && isRefused);
}

export const electionRestriction: Lesson = {
  name: "election-restriction",
  title: "Who may become the leader",
  section: "§5.4.1",
  steps: [
    {
      headline: "Can a new [[leader]] lack an [[entry]] that is [[committed|commit]]?",
      explanation:
        "Node 1 leads [[term]] 2. Nodes 4 and 5 are down, and their [[logs|log]] end with two commands of term 1 that were never committed.",
      script: [
        // No timer fires early, and no heartbeat tells the followers of a commit: they would never undo that.
        settings({ seed: 8, latency: [12_000, 12_000], heartbeat: 1_000_000, election: [20_000_000, 30_000_000] }),
        fromDisks([
          { term: 1, log: [1] },
          { term: 1, log: [1] },
          { term: 1, log: [1] },
          { term: 2, log: [1, 1, 1] },
          { term: 2, log: [1, 1, 1] },
        ]),
        named("1/2", "x = 6"),
        named("1/3", "x = 7"),
        crash(4, 5),
        timeOut(1),
        until(has("leader", 1)),
      ],
      nodes: [4, 5],
    },
    {
      headline: "Three of five nodes store x = 8, so the [[client]] is told that it is committed.",
      explanation: "That is a promise: x = 8 must survive every change of the leader. Nodes 4 and 5 have missed it.",
      script: [send(1, "x = 8"), until(allAre("committed")), waitForClient],
      counts: [{ entry: "x = 8" }],
      nodes: [1, 2, 3],
      code: { excerpt: commit, lines: ["majority_index"] },
    },
    {
      headline: "The leader crashes, and node 5, which lacks x = 8, is the first to ask for [[votes|vote]].",
      explanation:
        "Its request names the last entry of its log: term 1, index 3. The cells of x = 8 are dashed, because no running node knows that it is committed.",
      script: [crash(1), restart(4, 5), wait(10), timeOut(5), wait(9)],
      counts: COUNTS,
      nodes: [5],
      speed: 0.01,
    },
    {
      headline: "Nodes 2 and 3 refuse, as their logs are newer: the last term decides, then length.",
      explanation:
        "Node 5 gets only two of five votes. In the paper, a voter that refuses replies “no”. In this library it stays silent, with the same result.",
      script: [wait(30)],
      counts: [{ votesFor: 5 }],
      nodes: [2, 3],
      speed: 0.01,
      code: { excerpt: vote, lines: ["is_up_to_date"] },
    },
    {
      headline: "A [[majority]] has x = 8 and a majority must vote, so one node is always in both.",
      explanation:
        "Node 5 needs the vote of node 1, 2 or 3, and each would refuse. So a new leader has every committed entry. For a newer log that lacks an entry, see figure 8, next.",
      counts: COUNTS,
      nodes: [1, 2, 3],
      code: { excerpt: vote, lines: ["is_up_to_date"] },
    },
    {
      headline: "Now the same election without this rule: node 5 wins, although it lacks x = 8.",
      explanation:
        "We have planted two bugs. The voters ignore the last terms, and node 5 does not store its term, so that the checker lets it lead.",
      script: [
        // The simulator ends a run as soon as such a leader has stored its term, before the damage can be seen.
        flaw("TermNotStored", 5),
        flaw("ComparesOnlyIndexes", 1, 2, 3, 4),
        timeOut(5),
        until(has("leader", 5)),
      ],
      counts: COUNTS,
      nodes: [5, 2, 3],
      speed: 0.01,
    },
    {
      headline: "The new leader overwrites x = 8 everywhere: the promise to the client is broken.",
      explanation:
        "Followers copy the leader's log, and so does node 1 when it returns. The client has its ✓ for a write that no node has.",
      script: [restart(1), until(lastTerms(4n, 1, 2, 3)), wait(5)],
      counts: [{ entry: "x = 8" }],
      nodes: [1, 2, 3],
      speed: 0.01,
      code: { excerpt: takeOver, lines: ["log.overwrite"] },
    },
  ],
  exercise: {
    headline: "Your turn, with the rule back: try to elect node 5, which lacks x = 8.",
    explanation: "Click on node 5, and press “Time out now”. Then press Play. Does it help to switch node 1 on?",
    from: 4,
    counts: COUNTS,
    nodes: [5],
    drawer: "Node",
    speed: 0.01,
    code: { excerpt: vote, lines: ["is_up_to_date"] },
    goal: { isReached: hasTriedAgain },
    done: "Node 5 cannot win until it has x = 8.",
  },
};
