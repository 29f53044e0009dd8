import { BROADCAST } from "../base/transport.js";
import { type MemberView, type NodeView, votersOf } from "../engine/view.js";
import type { ClusterIdentity, MemberRecord } from "./cluster-identity.js";
import { Admission } from "./admission.js";
import type { Envelope, MemberLink } from "./link.js";
import { FORGET_AFTER_MS, type Joining, VOTE_AFTER_MS } from "../runtime/member-options.js";
import { type Candidate, chooseVoters } from "./voters.js";

/** The membership that a cluster should move to. */
export interface TargetConfig {
  readonly voters: readonly number[];
  readonly learners: readonly number[];
}

/** A member that is silent for this long is away. A page reloads in less time. */
const AWAY_MS = 5_000;
/** Only a member that was heard within this time can become a voter. */
const RESPONSIVE_MS = 1_000;
/** A member is caught up if it lags by fewer entries than this. */
const MAX_LAG = 512;
/** The interval at which the leader announces itself. */
const ANNOUNCE_MS = 1_000;
/** The member records are sent when they change, and again after this time. */
const REPEAT_MS = 5_000;
/** Nodes accept configurations of up to 256 members. */
const MAX_MEMBERS = 200;

/**
 * The leader's management of the membership, for one term: admits members, tracks their presence, and chooses the
 * voters.
 */
export class MembershipManager {
  readonly #link: MemberLink;
  readonly #options: Joining;
  readonly #admission: Admission;
  readonly #identity: ClusterIdentity;
  readonly #records: Map<number, MemberRecord>;
  readonly #electedMs = performance.now();
  #announceMs = 0;
  #lastShared = { text: "", untilMs: 0 };
  readonly term: number;

  constructor(link: MemberLink, options: Joining, identity: ClusterIdentity, term: number) {
    this.#link = link;
    this.#options = options;
    this.#admission = new Admission(options.admit);
    this.#identity = identity;
    // There may have been no leader to watch presence, so the wait for a vote starts again.
    const people = identity.people.map((record) =>
      record.isPresent && !record.stays ? { ...record, since: Date.now() } : record,
    );
    this.#records = new Map(people.map((record) => [record.id, record]));
    this.term = term;
  }

  get people(): MemberRecord[] {
    return [...this.#records.values()];
  }

  get problem(): string | undefined {
    return this.#admission.problem;
  }

  /** Responds to a control message. */
  handle({ to, from, message }: Envelope, view: NodeView): void {
    if (from.cluster !== 0 && from.cluster !== this.#identity.cluster) return;
    if (message.type === "here") this.#announce(from.id);
    if (message.type !== "ask" || to !== view.id) return;
    const { id } = from;
    const { label, ticket } = message;
    const known = this.#records.get(id);
    const isFull = known === undefined && this.people.filter(({ isPresent }) => isPresent).length >= MAX_MEMBERS;
    // A label can make a member a voter, so a changed label needs admission too.
    const isAdmitted =
      !isFull && ((known !== undefined && known.label === label) || this.#admission.verdict({ id, label, ticket }));
    if (isAdmitted === undefined) return;
    if (isAdmitted) this.#records.set(id, { isPresent: true, since: Date.now(), stays: false, ...known, id, label });
    this.#link.sendControl(id, isAdmitted ? { type: "welcome", people: this.people } : { type: "refuse", isFull });
  }

  /** Updates the member records and shares them. Returns the membership that the cluster should move to. */
  step(view: NodeView): TargetConfig {
    const members = new Map(view.members.map((member) => [member.id, member]));
    for (const id of new Set([...this.#records.keys(), ...members.keys()]))
      this.#updatePresence(id, members.get(id), view);
    const removed = this.#membersToRemove(members);
    for (const id of removed) {
      if (!members.has(id)) this.#records.delete(id);
    }
    this.#link.away = new Set(this.people.filter(({ isPresent }) => !isPresent).map(({ id }) => id));
    this.#shareRecords(view);

    const kept = this.people.filter(({ id }) => !removed.has(id));
    const candidates = kept.map((record) => this.#candidate(record, members.get(record.id), view));
    const voters = chooseVoters(candidates, view.id, this.#options.voters, Date.now()) ?? votersOf(view);
    return { voters, learners: kept.map(({ id }) => id).filter((id) => !voters.includes(id)) };
  }

  #updatePresence(id: number, member: MemberView | undefined, view: NodeView): void {
    const now = Date.now();
    const old = this.#records.get(id) ?? { id, isPresent: true, since: now, stays: false };
    const isHeard = this.#link.silenceMs(id) < AWAY_MS;
    // A member gets time to respond after an election, and after its admission.
    const isInGracePeriod = performance.now() - this.#electedMs < AWAY_MS || Math.abs(now - old.since) < AWAY_MS;
    const isPresent = isHeard || (old.isPresent && isInGracePeriod);
    const since = isPresent === old.isPresent ? old.since : now;
    const stays =
      old.stays || member?.votes === true || (isHeard && now - since >= (this.#options.voteAfter ?? VOTE_AFTER_MS));
    this.#records.set(id, { id, label: id === view.id ? this.#options.label : old.label, isPresent, since, stays });
  }

  /** Returns the members to remove. All of them are away, and can apply to join again. */
  #membersToRemove(members: ReadonlyMap<number, MemberView>): Set<number> {
    const away = this.people.filter(({ isPresent }) => !isPresent).sort((a, b) => a.since - b.since);
    const mustRemove = ({ id, since }: MemberRecord, rank: number): boolean => {
      const member = members.get(id);
      const isEvictable = rank < this.#records.size - MAX_MEMBERS || member?.blocksUpgrade === true;
      const isExpired = Date.now() - since >= (this.#options.forgetAfter ?? FORGET_AFTER_MS);
      return isExpired || member?.hasLostData === true || (isEvictable && member?.votes !== true);
    };
    return new Set(away.filter(mustRemove).map(({ id }) => id));
  }

  #candidate(record: MemberRecord, member: MemberView | undefined, view: NodeView): Candidate {
    const votes = member?.votes === true;
    if (record.id === view.id) return { ...record, votes, isCaughtUp: true };
    const hasLog =
      member !== undefined && !member.hasLostData && member.matchIndex > Math.max(0, view.commitIndex - MAX_LAG);
    return { ...record, votes, isCaughtUp: hasLog && this.#link.silenceMs(record.id) < RESPONSIVE_MS };
  }

  #announce(to: number): void {
    this.#link.sendControl(to, { type: "lead", origin: this.#identity.origin });
  }

  #shareRecords(view: NodeView): void {
    const { people } = this;
    const [nowMs, text] = [performance.now(), JSON.stringify(people)];
    if (nowMs >= this.#announceMs) {
      this.#announceMs = nowMs + ANNOUNCE_MS;
      this.#announce(BROADCAST);
    }
    if (text === this.#lastShared.text && nowMs < this.#lastShared.untilMs) return;
    this.#lastShared = { text, untilMs: nowMs + REPEAT_MS };
    for (const { id, isPresent } of people) {
      if (isPresent && id !== view.id) this.#link.sendControl(id, { type: "people", people });
    }
  }
}
