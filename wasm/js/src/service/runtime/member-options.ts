import { describe, text } from "../../check.js";

/** A node that wants to become a member. */
export interface Applicant {
  /** The applicant's node ID, which it has chosen at random. */
  readonly id: number;
  /** The applicant's {@link Joining.label}. */
  readonly label: string | undefined;
  /** The applicant's {@link Joining.ticket}. */
  readonly ticket: string | undefined;
}

/**
 * The rules for admission and for the choice of voters. The leader applies them, so give all members the same rules.
 *
 * A cluster has at most 200 members. When it is full, it evicts the longest-absent member, or refuses the applicant if
 * all are present. Deduplication permanently keeps 16 bytes for each machine that has written.
 */
export interface Joining {
  /** The name that the others show for this member, such as `"Ann's phone"`. At most 100 characters. */
  readonly label?: string | undefined;
  /** The text that this member shows to {@link admit}, such as the code of an invitation. At most 4,096 characters. */
  readonly ticket?: string | undefined;
  /**
   * Decides whether a node may join, or change its label. A refusal stands for a minute. By default, any node that can
   * use the transport may join.
   *
   * This is not authentication: anyone on the transport can read tickets, and act as any member.
   */
  readonly admit?: ((applicant: Applicant) => boolean | Promise<boolean>) | undefined;
  /**
   * The labels of the voters, such as the servers. By default, the leader chooses among long-lived members.
   *
   * One member for each label votes, even while it is absent. Until one of them joins, the voters stay unchanged.
   *
   * Without this option, one or two eligible members have one voter, three or four have three, and more have five. The
   * leader demotes a voter that is silent for five seconds, so members can leave one after another, down to two.
   */
  readonly voters?: readonly string[] | undefined;
  /**
   * A member can become a voter after it was present for this many milliseconds without a break. Default: ten minutes.
   */
  readonly voteAfter?: number | undefined;
  /** A member that is away for this many milliseconds is removed, and must be admitted again. Default: a week. */
  readonly forgetAfter?: number | undefined;
}

export const VOTE_AFTER_MS = 10 * 60_000;
export const FORGET_AFTER_MS = 7 * 24 * 3_600_000;
export const MAX_LABEL_LENGTH = 100;
export const MAX_TICKET_LENGTH = 4_096;

function checkText(value: unknown, name: string, maxLength: number): void {
  const { length } = text(value, name);
  if (length === 0 || length > maxLength)
    throw new RangeError(`${name} must have 1 to ${maxLength} characters, got ${length}`);
}

function checkDuration(value: unknown, name: string): void {
  if (value === undefined || (typeof value === "number" && value >= 0)) return;
  const Class = typeof value === "number" ? RangeError : TypeError;
  throw new Class(`${name} must be a number of milliseconds from 0, got ${describe(value)}`);
}

/** Checks the options of {@link Joining}. */
export function checkJoining({ label, ticket, admit, voters, voteAfter, forgetAfter }: Record<string, unknown>): void {
  if (label !== undefined) checkText(label, "label", MAX_LABEL_LENGTH);
  if (ticket !== undefined) checkText(ticket, "ticket", MAX_TICKET_LENGTH);
  if (admit !== undefined && typeof admit !== "function") {
    throw new TypeError(`admit must be a function ({ label, ticket }) => boolean, got ${describe(admit)}`);
  }
  checkDuration(voteAfter, "voteAfter");
  checkDuration(forgetAfter, "forgetAfter");
  if (voters === undefined) return;
  if (!Array.isArray(voters))
    throw new TypeError(`voters must be a list of labels such as ["server"], got ${describe(voters)}`);
  if (voters.length === 0) throw new RangeError("voters is empty: name a label, or leave it out");
  voters.forEach((voter: unknown, at) => checkText(voter, `voters[${at}]`, MAX_LABEL_LENGTH));
}
