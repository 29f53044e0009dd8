import preVote from "core:node/pre_vote.rs/answer_pre_vote";
import position from "core:witness/leading.rs/position";
import follow from "core:witness/voter.rs/follow";
import { LogPosition } from "raftbare/simulator";
import { WITH_WITNESS, newCluster } from "../engine/acts.js";
import type { Moment } from "../engine/moment.js";
import type { Lesson } from "./lesson.js";
import { allAre, commits, has, isNoted } from "./when.js";

/** The witness has the position of a committed command of its current term. */
function standsIn({ outline, requests }: Moment): boolean {
  const node = outline.get(3);
  if (node === undefined || node.lastPosition.term !== node.currentTerm) return false;
  return requests.some(
    ({ position, status }) => status === "committed" && LogPosition.compare(position!, node.lastPosition) === 0,
  );
}

export const witness: Lesson = {
  name: "witness",
  title: "Two servers and a witness",
  section: "§5.4.1",
  steps: [
    {
      caption:
        "Many places have only two servers. A [[majority]] of two is both, so the loss of either one would stop " +
        "everything. Node 3, the small square, is a third voter without the data: a [[witness]].",
      plot: [...newCluster(3, { ...WITH_WITNESS, seed: 3 }), "timeout 1", has("leader", 1), 150_000],
      nodes: [3],
    },
    {
      caption:
        "The witness stores very little: its [[term]], its [[vote]], and the [[position]] of one [[entry]]. It has " +
        "no [[log]] and no [[commands|command]], so a microcontroller is large enough for it.",
      nodes: [3],
      part: "node-panel",
    },
    {
      caption:
        "A [[client]] sends two commands. Both servers store them, and that is a majority. The witness gets only " +
        "[[heartbeats|heartbeat]] and writes nothing: it rests, so it is never ahead of a server.",
      plot: ["propose 1 2", allAre("committed"), commits(2, 4), 20_000],
      nodes: [3],
      part: "logs",
      code: { excerpt: position, lines: ["do_servers_keep_up"] },
    },
    {
      caption:
        "The [[leader]] dies. Server 2 has all entries, and the witness knows of no newer one. So the witness votes " +
        "for it, and server 2 takes over.",
      plot: ["crash 1", has("leader", 2)],
      nodes: [2, 3],
      speed: 0.05,
    },
    {
      caption:
        "Server 1 does not answer, so the witness stands in for it. The leader sends it the position of the newest " +
        "entry. The witness stores that position, and counts for the majority: a new command is [[committed|commit]].",
      plot: [commits(2, 5), "propose 2", allAre("committed"), 10_000],
      nodes: [3, 2],
      part: "logs",
      code: { excerpt: follow, lines: ["is_its_entry &&", "keep_only"] },
    },
    {
      caption:
        "This has a price. The new command is on one [[disk]] only, that of server 2. If that disk is destroyed " +
        "now, the command is lost: the witness has its position, but not its content.",
      nodes: [2],
      part: "logs",
    },
    {
      caption:
        "Now server 2 stops, and server 1 returns without the new command. The witness knows a newer position, and " +
        "refuses to vote for it. Server 1 must wait: as the leader, it would overwrite a committed command.",
      plot: ["crash 2", "lose", "restart 1", isNoted(/3 would not vote for 1: it has stored/), 100_000],
      nodes: [1, 3],
      speed: 0.05,
      code: { excerpt: preVote, lines: ["is_up_to_date"] },
    },
    {
      caption:
        "Server 2 returns with its disk, and is elected. It copies the missing entries to server 1. No command was " +
        "lost, and the witness rests again.",
      plot: ["restart 2", has("leader", 2), commits(1, 7), 20_000],
      nodes: [2, 1],
      part: "logs",
      speed: 0.1,
    },
    {
      caption:
        "Server 1 stops again, and many commands follow. A write for each would wear out the flash of the witness. " +
        "So after six positions, the leader asks to go on alone. The witness stores that once, and counts for every " +
        "entry on the leader's disk. Meanwhile, it would not vote for server 1.",
      plot: ["crash 1", ...Array.from({ length: 10 }, () => ["propose 2", allAre("committed")]).flat(), 10_000],
      nodes: [3, 2],
      part: "logs",
      speed: 0.1,
      code: { excerpt: follow, lines: ["self.alone = "] },
    },
  ],
  exercise: {
    from: 7,
    caption: "Your turn. Both servers are running again: stop server 1, and get a command committed without it.",
    hint: "Select node 1, and press “Crash”. Press “Client: propose” under “Logs”, and then Play. The leader waits some heartbeats for server 1.",
    nodes: [1],
    part: "logs",
    speed: 0.1,
    isDone: standsIn,
    done: "The witness has stored the position of your command. Until server 1 has caught up, only server 2 can lead.",
  },
};
