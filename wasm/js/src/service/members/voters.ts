// The leader's policy for choosing voters. All other members are learners.
import type { MemberRecord } from "./cluster-identity.js";

/** A member, as its leader sees it now. */
export interface Candidate extends MemberRecord {
  readonly votes: boolean;
  /** Whether the member is responsive and has the log, so that it could vote immediately. */
  readonly isCaughtUp: boolean;
}

const MAX_VOTERS = 5;
/** A returning member must be present for this long to become a voter, so that a flapping member does not. */
const STABLE_MS = 5_000;

/** Sorts members by preference: the leader, present members, current voters, and then the longest presence. */
function ranked(members: readonly Candidate[], leader: number): Candidate[] {
  const rank = ({ id, isPresent, votes }: Candidate): number =>
    (id === leader ? 4 : 0) + (isPresent ? 2 : 0) + (votes ? 1 : 0);
  return members.toSorted((a, b) => rank(b) - rank(a) || a.since - b.since);
}

/** Chooses an odd number of present, long-lived members. One more voter would tolerate no more failures. */
function chooseByPresence(members: readonly Candidate[], now: number): Candidate[] {
  const isReady = ({ stays, isCaughtUp, since }: Candidate): boolean => stays && isCaughtUp && now - since >= STABLE_MS;
  const eligible = members.filter((it) => it.isPresent && (it.votes || isReady(it))).slice(0, MAX_VOTERS);
  return eligible.length % 2 === 1 ? eligible : eligible.slice(0, -1);
}

/**
 * Chooses one member for each label. A voter that is away keeps its vote until another member with its label arrives.
 */
function chooseByLabel(members: readonly Candidate[], labels: readonly string[]): Candidate[] {
  return [...new Set(labels)].flatMap(
    (label) => members.find((it) => it.label === label && (it.votes || it.isCaughtUp)) ?? [],
  );
}

/**
 * Returns the IDs of the members that should vote, or `undefined` if too few of them are caught up to commit that
 * change.
 */
export function chooseVoters(
  members: readonly Candidate[],
  leader: number,
  labels: readonly string[] | undefined,
  now: number,
): number[] | undefined {
  const inOrder = ranked(members, leader);
  const voters = labels === undefined ? chooseByPresence(inOrder, now) : chooseByLabel(inOrder, labels);
  return 2 * voters.filter(({ isCaughtUp }) => isCaughtUp).length > voters.length
    ? voters.map(({ id }) => id)
    : undefined;
}
