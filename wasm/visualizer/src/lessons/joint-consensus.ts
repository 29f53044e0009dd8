import majority from "core:quorum.rs/is_majority";
import leave from "core:node/leader.rs/leave_joint_consensus";
import followConfig from "core:node/leader.rs/follow_committed_config";
import propose from "core:node/leader.rs/propose";
import type { Moment } from "../engine/moment.js";
import { changeVoters, cluster, crash, send, start, until, wait } from "./cues.js";
import type { Lesson } from "./lesson.js";
import { allHave, has, node, reach, nodesWithRole } from "./conditions.js";

/** The voters as the leader sees them; empty without a leader, and while the change is under way. */
function voters(moment: Moment): string {
  const leader = nodesWithRole(moment, "leader").map((id) => node(moment, id)!)[0];
  const config = leader?.log.latestConfig;
  if (leader === undefined || config === undefined || config.isJointConsensus) return "";
  return leader.commitIndex < leader.log.lastPosition.index ? "" : [...config.voters].join();
}

/** A leader has committed a list of members without this node, and has not proposed to add it again. */
function isRemoved(moment: Moment, member: bigint): boolean {
  return nodesWithRole(moment, "leader").some((id) => {
    const { log, commitIndex, currentTerm } = node(moment, id)!;
    const committed = log.getPositionAndConfig(commitIndex)?.config;
    const isCurrent = log.entries.getTerm(commitIndex) === currentTerm;
    return isCurrent && committed?.contains(member) === false && !log.latestConfig.contains(member);
  });
}

export const jointConsensus: Lesson = {
  name: "joint-consensus",
  title: "Changing the members",
  section: "§6",
  steps: [
    {
      headline: "[[Nodes|node]] 4 and 5 will replace nodes 2 and 3 while the [[cluster]] keeps working.",
      explanation: "The new machines are running, but are not members yet.",
      script: [cluster(3, { seed: 5 }), until(has("leader", 1)), wait(60), start(4, 5), wait(60)],
      nodes: [4, 5],
      drawer: "Setup",
    },
    {
      headline: "Simply switching lists could give two [[leaders|leader]]: one by 2 and 3, one by 4 and 5.",
      explanation:
        "Nodes do not hear of a change at the same moment. For a while, 2 and 3 would be a [[majority]] of the old list, and 4 and 5 one of the new list.",
      nodes: [2, 3, 4, 5],
    },
    {
      headline: "So the leader first writes both lists, and every decision needs both majorities.",
      explanation:
        "This is [[joint consensus]]. A node uses a list as soon as it is in its [[log]]. Both majorities for this joint entry are counted below.",
      counts: [{ entry: 3, knownTo: 1 }],
      script: [changeVoters(1, [1, 2, 3], [1, 4, 5]), wait(20)],
      nodes: [1],
      speed: 0.01,
      code: { excerpt: majority, lines: ["is_majority_of(&config.voters)", "is_majority_of(&config.new_voters)"] },
    },
    {
      headline: "The leader sends the new nodes its whole log, up to the joint entry.",
      explanation: "It treats them like any other [[follower]] that lacks entries.",
      counts: [{ entry: 3, knownTo: 1 }],
      script: [until(reach(3, 4, 5))],
      nodes: [4, 5],
      speed: 0.01,
      code: { excerpt: propose, lines: ["leader.set_config"] },
    },
    {
      headline: "Once both majorities have the joint entry, the leader writes the new list alone.",
      explanation:
        "The joint entry is [[committed|commit]]. From now on, the old list cannot decide without the new one.",
      // The leader no longer tracks the old voters.
      counts: [{ entry: 3 }],
      script: [until((moment) => node(moment, 1)?.log.latestConfig.isJointConsensus === false)],
      nodes: [1],
      speed: 0.01,
      code: { excerpt: followConfig, lines: ["is_joint_consensus()", "leave_joint_consensus"] },
    },
    {
      headline: "When a majority of the new list has that entry, the change is complete.",
      explanation: "Nodes 2 and 3 are no longer members.",
      counts: [{ entry: 4, knownTo: 1 }],
      script: [until((moment) => voters(moment) === "1,4,5"), wait(60)],
      nodes: [2, 3],
      drawer: "Setup",
      code: { excerpt: leave, lines: ["to_final", "self.propose"] },
    },
    {
      headline: "The old nodes are switched off, and the [[command]] x = 7 is committed without them.",
      explanation: "The [[client]] has noticed nothing of the change.",
      counts: [{ entry: "x = 7", knownTo: 1 }],
      script: [crash(2, 3), send(1, "x = 7"), until(allHave("x = 7"))],
      nodes: [1, 4, 5],
    },
  ],
  exercise: {
    headline: "Your turn: take node 5 out of the cluster.",
    explanation: "Under “Setup”, choose “not a member” for node 5, and press “Propose the change”. Then press Play.",
    drawer: "Setup",
    nodes: [5],
    code: { excerpt: followConfig, lines: ["is_joint_consensus()", "leave_joint_consensus"] },
    goal: { isReached: (moment) => isRemoved(moment, 5n) },
    done: "Node 5 is no longer a member. It may never learn that, and keep asking for votes, so switch it off.",
  },
};
