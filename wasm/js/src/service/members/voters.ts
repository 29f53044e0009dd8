import type { Person } from "./cluster-identity.js";

/** A member, as its leader sees it now. */
export interface Candidate extends Person {
  readonly votes: boolean;
  /** It has just answered, and has the log: it could vote at once. */
  readonly isFit: boolean;
}

const MOST_VOTERS = 5;
/** A member that comes back gets its vote after this time, so that one with a bad connection does not get it each time. */
const STEADY_MS = 5_000;

/** Those that vote already keep their votes, and of the others, the one that has been there for longest is next. */
function ranked(members: readonly Candidate[], leader: number): Candidate[] {
  const rank = ({ id, isPresent, votes }: Candidate): number =>
    (id === leader ? 4 : 0) + (isPresent ? 2 : 0) + (votes ? 1 : 0);
  return members.toSorted((a, b) => rank(b) - rank(a) || a.since - b.since);
}

/** An odd number of the members that are there and stay. One more would tolerate no more failures. */
function chosen(members: readonly Candidate[], now: number): Candidate[] {
  const isReady = ({ stays, isFit, since }: Candidate): boolean => stays && isFit && now - since >= STEADY_MS;
  const able = members.filter((it) => it.isPresent && (it.votes || isReady(it))).slice(0, MOST_VOTERS);
  return able.length % 2 === 1 ? able : able.slice(0, -1);
}

/** One member for each label. It keeps its vote while it is away, until another one comes with its label. */
function named(members: readonly Candidate[], labels: readonly string[]): Candidate[] {
  return [...new Set(labels)].flatMap(
    (label) => members.find((it) => it.label === label && (it.votes || it.isFit)) ?? [],
  );
}

/**
 * Returns the members that should vote. Nothing if they could not commit their own appointment: then all stays as it is.
 */
export function chooseVoters(
  members: readonly Candidate[],
  leader: number,
  labels: readonly string[] | undefined,
  now: number,
): number[] | undefined {
  const inOrder = ranked(members, leader);
  const voters = labels === undefined ? chosen(inOrder, now) : named(inOrder, labels);
  return 2 * voters.filter(({ isFit }) => isFit).length > voters.length ? voters.map(({ id }) => id) : undefined;
}
