import { type Failure, failureOf } from "../error.js";
import type { Member } from "../member.js";
import { type Entry, type Journal, KEEP_MS, pendingOf } from "./journal.js";
import type { PendingData } from "./pending.js";

/** Most commands that wait at a time. */
const MOST = 4_096;

const BUSY: Failure = {
  code: "busy",
  message: "4,096 changes are waiting already: try again later",
  detail: undefined,
};
const DISCARDED: Failure = {
  code: "busy",
  message: "the change was taken back, and will not be applied",
  detail: "discarded",
};
const FORGOTTEN: Failure = {
  code: "timed-out",
  message: "this browser no longer knows whether the change was applied: check before you repeat it",
  detail: "unknown",
};

/** A command as a tab hands it in. The tab repeats it to each new node until it knows the outcome. */
export interface Submission<Command> extends Pick<Entry<Command>, "id" | "command" | "writtenAt" | "version"> {
  /** The tab has seen it among the pending commands. */
  readonly wasStored: boolean;
  /** The tab has sent it to the node of another tab before. */
  readonly wasElsewhere?: boolean;
}

export type Outcome<State> = { readonly state: State } | { readonly failure: Failure };

export interface DeskEvents<State> {
  onOutcome(id: string, outcome: Outcome<State>): void;
  /** {@link Desk.pending} has changed. */
  onChange(): void;
  /** The store has failed. */
  onFailure(error: unknown): void;
}

/** Stores each command, then gives it to the node, and keeps it until its tab knows the outcome. */
export class Desk<State, Command> {
  readonly #journal: Journal<Command>;
  readonly #member: Member<State, Command>;
  readonly #events: DeskEvents<State>;
  /** The commands that are stored and not confirmed. */
  readonly #shown = new Map<string, PendingData<Command>>();
  #pending: readonly PendingData<Command>[] | undefined;
  #waiting = 0;

  /** Repeats the commands that an earlier node has left. */
  constructor(journal: Journal<Command>, member: Member<State, Command>, events: DeskEvents<State>) {
    this.#journal = journal;
    this.#member = member;
    this.#events = events;
    for (const entry of journal.entries.values()) {
      this.#show(entry);
      if (entry.status !== "waiting") continue;
      this.#waiting += 1;
      this.#send(entry, true);
    }
  }

  /** The same list while nothing changes. */
  get pending(): readonly PendingData<Command>[] {
    this.#pending ??= [...this.#shown.values()];
    return this.#pending;
  }

  submit({ wasStored, wasElsewhere: _, ...written }: Submission<Command>): void {
    const known = this.#journal.entries.get(written.id);
    if (known !== undefined) return this.#repeatOutcome(known);
    const isForgotten = wasStored || Date.now() - written.writtenAt > KEEP_MS;
    if (isForgotten) return this.#events.onOutcome(written.id, { failure: FORGOTTEN });
    if (this.#waiting >= MOST) return this.#events.onOutcome(written.id, { failure: BUSY });
    const entry = this.#journal.add(written);
    this.#waiting += 1;
    this.#afterSave(() => {
      this.#show(entry);
      this.#send(entry, false);
    });
  }

  #repeatOutcome(entry: Entry<Command>): void {
    const { id, status, failure } = entry;
    if (failure !== undefined) this.#afterSave(() => this.#events.onOutcome(id, { failure }));
    // The state of this node can still lack the command.
    else if (status === "done") this.#send(entry, true);
  }

  #send(entry: Entry<Command>, isRepeat: boolean): void {
    const { id, command, serial, version } = entry;
    this.#member.write(command, { writer: this.#journal.writer, serial, isRepeat, version }).then(
      (written) => {
        if (entry.status === "waiting") this.#waiting -= 1;
        if (written.outcome === "done") {
          // At once, so that the command is never both in the state and pending. If this is not stored, a repetition is harmless.
          this.#show(this.#journal.put({ ...entry, status: "done" }));
          this.#events.onOutcome(id, { state: written.state });
          return this.#afterSave(() => {});
        }
        const ended =
          written.outcome === "withdrawn"
            ? { ...entry, status: "discarded" as const, failure: DISCARDED }
            : { ...entry, status: written.outcome, failure: failureOf(written.error) };
        this.#journal.put(ended);
        return this.#afterSave(() => {
          this.#show(ended);
          this.#events.onOutcome(id, { failure: ended.failure });
        });
      },
      () => {},
    ); // The node has stopped or is outdated. The next one repeats the command.
  }

  /** Takes a command back, or removes one that is refused or unknown. Resolves to whether that was possible. */
  async discard(id: string): Promise<boolean> {
    await this.#journal.save(); // Then the node has the command.
    const entry = this.#journal.entries.get(id);
    if (entry === undefined || entry.status === "done") return false;
    if (entry.status === "waiting") {
      if (!this.#member.withdraw({ writer: this.#journal.writer, serial: entry.serial })) return false;
      this.#journal.put({ ...entry, status: "discarded", failure: DISCARDED });
    } else if (entry.status !== "discarded") {
      this.#journal.remove(entry);
    }
    await this.#journal.save();
    this.#hide(id);
    return true;
  }

  /** Takes note that a tab knows the outcome of its command. The next write to the store removes the row. */
  acknowledge(id: string): void {
    const entry = this.#journal.entries.get(id);
    if (entry === undefined || entry.status === "waiting" || entry.status === "unknown") return;
    this.#journal.remove(entry);
    if (entry.status === "refused") this.#afterSave(() => this.#hide(id));
  }

  #afterSave(act: () => void): void {
    this.#journal.save().then(act).catch(this.#events.onFailure);
  }

  #show(entry: Entry<Command>): void {
    const pending = pendingOf(entry);
    if (pending === undefined) return this.#hide(entry.id);
    this.#shown.set(entry.id, pending);
    this.#change();
  }

  #hide(id: string): void {
    if (this.#shown.delete(id)) this.#change();
  }

  #change(): void {
    this.#pending = undefined;
    this.#events.onChange();
  }
}
