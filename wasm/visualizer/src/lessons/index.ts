import { agreement } from "./agreement.js";
import { asynchronousStorage } from "./asynchronous-storage.js";
import { election } from "./election.js";
import { electionRestriction } from "./election-restriction.js";
import { figure8 } from "./figure-8.js";
import { jointConsensus } from "./joint-consensus.js";
import type { Lesson } from "./lesson.js";
import { logRepair } from "./log-repair.js";
import { partition } from "./partition.js";
import { reads } from "./reads.js";
import { replication } from "./replication.js";
import { snapshots } from "./snapshots.js";
import { splitVote } from "./split-vote.js";
import { stableLeadership } from "./stable-leadership.js";
import { witness } from "./witness.js";

/** The lessons, in the recommended order. */
export const LESSONS: readonly Lesson[] = [
  agreement,
  election,
  replication,
  splitVote,
  partition,
  reads,
  logRepair,
  electionRestriction,
  figure8,
  jointConsensus,
  snapshots,
  stableLeadership,
  asynchronousStorage,
  witness,
];
