import { EVERYBODY } from "../transport.js";
import { type Seat, type View, votersOf } from "../view.js";
import type { Belonging, Person } from "./cluster-identity.js";
import { Door } from "./admission.js";
import type { Letter, Link } from "./link.js";
import { FORGET_AFTER_MS, type Joining, VOTE_AFTER_MS } from "./options.js";
import { type Candidate, chooseVoters } from "./voters.js";

/** The members that a cluster should have. */
export interface Plan {
  readonly voters: readonly number[];
  readonly copies: readonly number[];
}

/** A member that is silent for this time is away. A page loads again in less. */
const AWAY_MS = 5_000;
const FIT_MS = 1_000;
/** A member has the log if it lacks fewer entries than these. */
const FIT_ENTRIES = 512;
const ANNOUNCE_MS = 1_000;
/** The list of the members is sent when it changes, and again after this time. */
const REPEAT_MS = 5_000;
/** Nodes accept configurations of up to 256 members. */
const MOST_MEMBERS = 200;

/** The work of a leader, for one term: it admits members, notes who is there, and decides who votes. */
export class Leading {
  readonly #link: Link;
  readonly #options: Joining;
  readonly #door: Door;
  readonly #belonging: Belonging;
  readonly #people: Map<number, Person>;
  readonly #sinceMs = performance.now();
  #announceMs = 0;
  #told = { text: "", untilMs: 0 };
  readonly term: number;

  constructor(link: Link, options: Joining, belonging: Belonging, term: number) {
    this.#link = link;
    this.#options = options;
    this.#door = new Door(options.admit);
    this.#belonging = belonging;
    // Nobody may have seen whether a visitor was there until now.
    const people = belonging.people.map((person) =>
      person.isPresent && !person.stays ? { ...person, since: Date.now() } : person,
    );
    this.#people = new Map(people.map((person) => [person.id, person]));
    this.term = term;
  }

  get people(): Person[] {
    return [...this.#people.values()];
  }

  get problem(): string | undefined {
    return this.#door.problem;
  }

  /** Answers a note. */
  take({ to, from, note }: Letter, view: View): void {
    if (from.cluster !== 0 && from.cluster !== this.#belonging.cluster) return;
    if (note.type === "here") this.#announce(from.id);
    if (note.type !== "ask" || to !== view.id) return;
    const { id } = from;
    const { label, ticket } = note;
    const known = this.#people.get(id);
    const isFull = known === undefined && this.people.filter(({ isPresent }) => isPresent).length >= MOST_MEMBERS;
    // A label can bring a vote, so a new one must be admitted, too.
    const isAdmitted =
      !isFull && ((known !== undefined && known.label === label) || this.#door.verdict({ id, label, ticket }));
    if (isAdmitted === undefined) return;
    if (isAdmitted) this.#people.set(id, { isPresent: true, since: Date.now(), stays: false, ...known, id, label });
    this.#link.tell(id, isAdmitted ? { type: "welcome", people: this.people } : { type: "refuse", isFull });
  }

  /** Does what is due. Returns the members that the cluster should have. */
  step(view: View): Plan {
    const seats = new Map(view.seats.map((seat) => [seat.id, seat]));
    for (const id of new Set([...this.#people.keys(), ...seats.keys()])) this.#observe(id, seats.get(id), view);
    const gone = this.#gone(seats);
    for (const id of gone) {
      if (!seats.has(id)) this.#people.delete(id);
    }
    this.#link.away = new Set(this.people.filter(({ isPresent }) => !isPresent).map(({ id }) => id));
    this.#inform(view);

    const kept = this.people.filter(({ id }) => !gone.has(id));
    const candidates = kept.map((person) => this.#candidate(person, seats.get(person.id), view));
    const voters = chooseVoters(candidates, view.id, this.#options.voters, Date.now()) ?? votersOf(view);
    return { voters, copies: kept.map(({ id }) => id).filter((id) => !voters.includes(id)) };
  }

  #observe(id: number, seat: Seat | undefined, view: View): void {
    const now = Date.now();
    const old = this.#people.get(id) ?? { id, isPresent: true, since: now, stays: false };
    const isHeard = this.#link.silence(id) < AWAY_MS;
    // Members get time to answer a new leader, and a leader that has just admitted them.
    const isExcused = performance.now() - this.#sinceMs < AWAY_MS || Math.abs(now - old.since) < AWAY_MS;
    const isPresent = isHeard || (old.isPresent && isExcused);
    const since = isPresent === old.isPresent ? old.since : now;
    const stays =
      old.stays || seat?.votes === true || (isHeard && now - since >= (this.#options.voteAfter ?? VOTE_AFTER_MS));
    this.#people.set(id, { id, label: id === view.id ? this.#options.label : old.label, isPresent, since, stays });
  }

  /** Returns the members to remove. All of them are away, and can ask to join again. */
  #gone(seats: ReadonlyMap<number, Seat>): Set<number> {
    const away = this.people.filter(({ isPresent }) => !isPresent).sort((a, b) => a.since - b.since);
    const isGone = ({ id, since }: Person, place: number): boolean => {
      const seat = seats.get(id);
      const isInTheWay = place < this.#people.size - MOST_MEMBERS || seat?.isOld === true;
      const isForgotten = Date.now() - since >= (this.#options.forgetAfter ?? FORGET_AFTER_MS);
      return isForgotten || seat?.hasLostData === true || (isInTheWay && seat?.votes !== true);
    };
    return new Set(away.filter(isGone).map(({ id }) => id));
  }

  #candidate(person: Person, seat: Seat | undefined, view: View): Candidate {
    const votes = seat?.votes === true;
    if (person.id === view.id) return { ...person, votes, isFit: true };
    const hasLog = seat !== undefined && !seat.hasLostData && seat.matched > Math.max(0, view.committed - FIT_ENTRIES);
    return { ...person, votes, isFit: hasLog && this.#link.silence(person.id) < FIT_MS };
  }

  #announce(to: number): void {
    this.#link.tell(to, { type: "lead", origin: this.#belonging.origin });
  }

  #inform(view: View): void {
    const { people } = this;
    const [nowMs, text] = [performance.now(), JSON.stringify(people)];
    if (nowMs >= this.#announceMs) {
      this.#announceMs = nowMs + ANNOUNCE_MS;
      this.#announce(EVERYBODY);
    }
    if (text === this.#told.text && nowMs < this.#told.untilMs) return;
    this.#told = { text, untilMs: nowMs + REPEAT_MS };
    for (const { id, isPresent } of people) {
      if (isPresent && id !== view.id) this.#link.tell(id, { type: "people", people });
    }
  }
}
