import vote from "core:node/follower.rs/handle_request_vote_call";
import takeOver from "core:node/follower.rs/take_over";
import commit from "core:node/leader.rs/commit_index_of";
import repair from "core:node/leader.rs/repair_follower";
import becomeLeader from "core:node.rs/become_leader";
import type { Moment } from "../engine/moment.js";
import {
  crash,
  fromDisks,
  hold,
  lose,
  loseAll,
  release,
  restart,
  settings,
  timeOut,
  truncate,
  until,
  wait,
} from "./cues.js";
import type { Lesson } from "./lesson.js";
import { commits, has, node } from "./when.js";

/** The calls with entries that are on their way from node 1 to another. */
function calls(moment: Moment, id: number) {
  const flights = [...moment.flights.values()];
  return flights.filter(({ from, to, text }) => from === 1 && to === id && text.includes("AppendEntriesCall"));
}

/** Node 1 knows that this one has the entry of term 2. */
function matches(moment: Moment, id: number): boolean {
  return node(moment, 1)?.matchIndexes.get(BigInt(id)) === 2n;
}

function lastTerms(term: bigint, ...ids: number[]): (moment: Moment) => boolean {
  return (moment) => ids.every((id) => node(moment, id)?.log.lastPosition.term === term);
}

export const figure8: Lesson = {
  name: "figure-8",
  title: "When a majority is not enough",
  section: "§5.4.2, figure 8",
  steps: [
    {
      says: "Two [[leaders|leader]] have crashed, and left different [[entries|entry]] at index 2.",
      more: "The entry of node 1, from [[term]] 2, reached only node 2. Then node 5 led term 3 with the [[votes|vote]] of 3 and 4, and wrote its own entry there.",
      plot: [
        // No timer fires early, and the leader rarely repeats itself.
        settings({ seed: 8, heartbeat: 1_000_000, election: [20_000_000, 30_000_000] }),
        fromDisks([
          { term: 3, log: [1, 2] },
          { term: 3, log: [1, 2] },
          { term: 3, vote: 5, log: [1] },
          { term: 3, vote: 5, log: [1] },
          { term: 3, vote: 5, log: [1, 3] },
        ]),
        crash(5),
        wait(10),
      ],
      nodes: [1, 5],
    },
    {
      says: "Node 1 is back, and wins the election for term 4.",
      more: "Like every new leader, it adds an entry of its own term to its [[log]], and begins to send it.",
      plot: [timeOut(1), until(has("leader", 1), (moment) => calls(moment, 2).length === 1)],
      nodes: [1],
      speed: 0.01,
      code: { excerpt: becomeLeader, lines: ["EntryRef::Term"] },
    },
    {
      says: "The old entry of term 2 reaches node 3, so a [[majority]] has it.",
      more: "The network is slow. The new entry, of term 4, is still on its way to nodes 2 and 3.",
      plot: [
        lose(1, 4, 5),
        truncate(1, 2, 0),
        until((moment) => calls(moment, 3).some(({ text }) => text.includes("prev 1/1[term(2)"))),
        truncate(1, 3, 1),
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
      says: "Why does node 1 still not [[commit]] the entry of term 2?",
      more: "It knows of the majority: see the column “match” under “Logs”. But a leader only counts entries of its own term.",
      nodes: [1],
      drawer: "Logs",
      code: { excerpt: commit, lines: ["index < leader.term_start()", "=> self.commit_index,"] },
    },
    {
      says: "If node 1 crashes now, node 5 can still win, because its last term is later.",
      more: "At its second try, nodes 2, 3 and 4 vote for it. Its last entry is of term 3, and theirs are of term 2 or 1.",
      plot: [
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
      says: "The new leader overwrites the entry of term 2, although a majority had it.",
      more: "If node 1 had promised that entry to a [[client]], the promise would now be broken.",
      plot: [until(lastTerms(5n, 2, 3, 4))],
      nodes: [2, 3, 4],
      speed: 0.01,
      code: { excerpt: takeOver, lines: ["log.overwrite"] },
    },
  ],
  exercise: {
    says: "Your turn, back before the crash: save the old entry by letting the new one arrive.",
    more: "Under “Messages”, choose each of the two messages from node 1, and press “Release”. Then press Play.",
    from: 3,
    nodes: [1],
    drawer: "Messages",
    speed: 0.01,
    code: { excerpt: commit, lines: ["index < leader.term_start()", "self.commit_index.max(index)"] },
    isDone: commits(1, 3),
    done: "Term 4 commits all entries before it, and node 5 can no longer win.",
  },
};
