import vote from "core:node/follower.rs/handle_request_vote_call";
import takeOver from "core:node/follower.rs/take_over";
import commit from "core:node/leader.rs/commit_index_of";
import repair from "core:node/leader.rs/repair_follower";
import becomeLeader from "core:node.rs/become_leader";
import type { Moment } from "../engine/moment.js";
import {
  waitForClient,
  crash,
  fromDisks,
  hold,
  lose,
  loseAll,
  mend,
  release,
  restart,
  send,
  settings,
  split,
  timeOut,
  truncate,
  until,
  wait,
} from "./cues.js";
import { getsCommittedAt } from "./goals.js";
import type { Lesson } from "./lesson.js";
import { allHave, commits, has, lastTerms, node } from "./conditions.js";

/** The calls with entries that are on their way from node 1 to another. */
function calls(moment: Moment, id: number) {
  const flights = [...moment.flights.values()];
  return flights.filter(({ from, to, text }) => from === 1 && to === id && text.includes("AppendEntriesCall"));
}

/** Node 1 knows that the node `id` has x = 7. */
function matches(moment: Moment, id: number): boolean {
  return node(moment, 1)?.matchIndexes.get(BigInt(id)) === 3n;
}

const OLD_ENTRY = { entry: "x = 7", knownTo: 1 };
const NEW_ENTRY = { entry: 4, knownTo: 1 };

export const figure8: Lesson = {
  name: "figure-8",
  title: "When a majority is not enough",
  section: "§5.4.2, figure 8",
  steps: [
    {
      headline: "Two [[leaders|leader]] have crashed, and left different [[commands|command]] at index 3.",
      explanation:
        "In [[term]] 2, node 1 got x = 7 to two of five nodes. Then node 5 led term 3, and stored x = 8 alone. The [[client]] has no answer for either.",
      counts: [{ entry: "x = 7" }],
      script: [
        // No timer fires early, and the leader rarely repeats itself.
        settings({ seed: 8, heartbeat: 1_000_000, election: [20_000_000, 30_000_000] }),
        fromDisks(Array.from({ length: 5 }, () => ({ term: 1, log: [1] }))),
        timeOut(1),
        until(has("leader", 1)),
        split([1, 2], [3, 4, 5]),
        lose(1, 3, 4, 5),
        send(1, "x = 7"),
        wait(60),
        crash(1),
        restart(1),
        mend,
        timeOut(5),
        until(has("leader", 5)),
        split([1, 2, 3, 4], [5]),
        loseAll,
        send(5, "x = 8"),
        wait(30),
        crash(1, 5),
        mend,
        wait(10),
      ],
      nodes: [1, 5],
    },
    {
      headline: "Node 1 is back, and wins the election for term 4.",
      explanation: "Like every new leader, it adds an [[entry]] of its own term to its [[log]], and begins to send it.",
      counts: [{ votesFor: 1 }],
      script: [restart(1), timeOut(1), until(has("leader", 1), (moment) => calls(moment, 2).length === 1)],
      nodes: [1],
      speed: 0.01,
      code: { excerpt: becomeLeader, lines: ["EntryRef::Term"] },
    },
    {
      headline: "The old x = 7 reaches node 3, so a [[majority]] has it: three of five.",
      explanation: "The network is slow. The leader's new entry is still on its way to nodes 2 and 3.",
      counts: [OLD_ENTRY],
      script: [
        lose(1, 4, 5),
        truncate(1, 2, 0),
        until((moment) => calls(moment, 3).some(({ text }) => text.includes("prev 1/1[term(2)"))),
        truncate(1, 3, 2),
        until((moment) => calls(moment, 2).length > 0),
        hold(1, 2),
        until((moment) => matches(moment, 3) && calls(moment, 3).length > 0),
        hold(1, 3),
      ],
      nodes: [1, 2, 3],
      speed: 0.01,
      code: { excerpt: repair, lines: ["Repair::Entries", "available.since(position)"] },
    },
    {
      headline: "Three of five have x = 7, so why does node 1 not [[commit]] it?",
      explanation:
        "It is of term 2, and voters compare last terms. Node 5 ends with term 3, so nodes 2 and 3 would still [[vote]] for it: their copies protect nothing.",
      counts: [OLD_ENTRY],
      nodes: [1, 2, 3],
      drawer: "Logs",
      code: { excerpt: commit, lines: ["index < leader.term_start()", "=> self.commit_index,"] },
    },
    {
      headline: "If node 1 crashes now, node 5 wins without x = 7, because its last term is later.",
      explanation:
        "At its second try, even nodes that have x = 7 vote for it. Its last entry is of term 3, and theirs are of term 2.",
      counts: [{ entry: "x = 7" }, { votesFor: 5 }],
      script: [
        crash(1),
        release(1, 2, 3),
        loseAll,
        restart(5),
        wait(10),
        timeOut(5),
        wait(30),
        timeOut(5),
        until(has("leader", 5)),
      ],
      nodes: [5],
      speed: 0.025,
      code: { excerpt: vote, lines: ["is_up_to_date"] },
    },
    {
      headline: "x = 7 is overwritten, so a leader commits by majority only entries of its own term.",
      explanation:
        "Had node 1 answered the client, a committed write would be lost. An older entry is committed only together with one of the leader's term.",
      counts: [{ entry: "x = 7" }],
      // The heartbeat tells node 1, and so the client, what has become of x = 7.
      script: [
        restart(1),
        until(lastTerms(5n, 1, 2, 3, 4), commits(5, 4)),
        timeOut(5),
        until(allHave("x = 8")),
        waitForClient,
      ],
      nodes: [1, 2, 3],
      speed: 0.025,
      code: { excerpt: takeOver, lines: ["log.overwrite"] },
    },
  ],
  exercise: {
    headline: "Your turn, back before the crash: save x = 7 by letting the entry of term 4 arrive.",
    explanation: "Under “Messages”, choose each of the two messages from node 1, and press “Release”. Then press Play.",
    counts: [OLD_ENTRY, NEW_ENTRY],
    from: 3,
    nodes: [1],
    drawer: "Messages",
    speed: 0.01,
    code: { excerpt: commit, lines: ["index < leader.term_start()", "self.commit_index.max(index)"] },
    goal: getsCommittedAt(4n, 4n),
    done: "A majority has the entry of term 4, and would refuse node 5. So it is committed, and x = 7 with it.",
  },
};
