import { type Failure, failureOf } from "../base/error.js";
import type { Member, WriteResult } from "./member.js";
import { type Entry, type Journal, RETENTION_MS, pendingOf } from "./journal.js";
import type { PendingData } from "../base/pending.js";

/** The most commands that can wait at a time. */
const MAX_WAITING = 4_096;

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
const EXPIRED: Failure = {
  code: "timed-out",
  message: "this browser no longer knows whether the change was applied: check before you repeat it",
  detail: "unknown",
};

/** A command as a tab submits it. The tab resubmits it to each new host until it knows the outcome. */
export interface Submission<Command> extends Pick<Entry<Command>, "id" | "command" | "writtenAt" | "version"> {
  /** Whether the tab has seen the command among the pending commands. */
  readonly wasStored: boolean;
  /** Whether the tab has sent the command to a host in another tab before. */
  readonly wasElsewhere?: boolean;
}

export type Outcome<State> = { readonly state: State } | { readonly failure: Failure };

/** The epochs in which this host and the host before it have opened a store that tabs share. */
export interface Epochs {
  readonly epoch: number;
  readonly previousEpoch: number;
}

export interface CommandQueueEvents<State> {
  /** Calls `begin` when this host may apply a command, in the order of these calls. Returns whether it has done so. */
  admit(id: string, begin: () => void): boolean;
  onOutcome(id: string, outcome: Outcome<State>): void;
  /** {@link CommandQueue.pending} has changed. */
  onChange(): void;
  /** The store has failed. */
  onFailure(error: unknown): void;
}

/** Persists each command, passes it to the member, and keeps it until its tab has acknowledged the outcome. */
export class CommandQueue<State, Command> {
  readonly #journal: Journal<Command>;
  readonly #member: Member<State, Command>;
  readonly #events: CommandQueueEvents<State>;
  readonly #epochs: Epochs | undefined;
  /** The commands that are stored but not confirmed, by ID. */
  readonly #visible = new Map<string, PendingData<Command>>();
  /** The cached values of `#visible`. */
  #pending: readonly PendingData<Command>[] | undefined;
  /** The number of journal entries with the status `waiting`. */
  #waiting = 0;

  /** Retries the commands that an earlier node has left in the journal. */
  constructor(
    journal: Journal<Command>,
    member: Member<State, Command>,
    events: CommandQueueEvents<State>,
    epochs?: Epochs,
  ) {
    this.#journal = journal;
    this.#member = member;
    this.#events = events;
    this.#epochs = epochs;
    for (const entry of journal.entries.values()) {
      this.#show(entry);
      if (entry.status !== "waiting") continue;
      this.#waiting += 1;
      const isDecided = member.resultOf({ writer: journal.writer, serial: entry.serial }) !== undefined;
      const isUnsent = epochs !== undefined && entry.heldIn === epochs.previousEpoch;
      if (isDecided) this.#send(entry, true);
      else this.#schedule(entry, !isUnsent);
    }
    this.#forgetRecordedRejections();
  }

  /** Only a command that waits in the stored journal needs the node to remember its rejection. */
  #forgetRecordedRejections(): void {
    const { entries, writer } = this.#journal;
    const rejections = this.#member.localRejections;
    if (rejections === undefined) return;
    const waiting = new Set(
      [...entries.values()].filter(({ status }) => status === "waiting").map(({ serial }) => serial),
    );
    for (const serial of rejections.serialsOf(writer)) if (!waiting.has(serial)) rejections.forget(writer, serial);
  }

  /** The pending commands. The list stays the same object while nothing changes. */
  get pending(): readonly PendingData<Command>[] {
    this.#pending ??= [...this.#visible.values()];
    return this.#pending;
  }

  submit({ wasStored, wasElsewhere: _, ...written }: Submission<Command>): void {
    const known = this.#journal.entries.get(written.id);
    if (known !== undefined) return this.#repeatOutcome(known);
    const isExpired = wasStored || Date.now() - written.writtenAt > RETENTION_MS;
    if (isExpired) return this.#events.onOutcome(written.id, { failure: EXPIRED });
    if (this.#waiting >= MAX_WAITING) return this.#events.onOutcome(written.id, { failure: BUSY });
    const entry = this.#journal.add(written);
    this.#waiting += 1;
    this.#afterSave(() => this.#show(entry));
    this.#schedule(entry, false);
  }

  /** Sends a command once it is stored and admitted. */
  #schedule({ heldIn: _, ...entry }: Entry<Command>, isRepeat: boolean): void {
    const journal = this.#journal;
    const hasBegun = this.#events.admit(entry.id, () => {
      const current = journal.entries.get(entry.id);
      if (current?.status !== "waiting") return; // The command was withdrawn while it was held.
      if (current.heldIn !== undefined) journal.put(entry);
      this.#afterSave(() => this.#send(entry, isRepeat));
    });
    if (hasBegun || isRepeat) return;
    // The next host can then still refuse or withdraw the command.
    journal.put({ ...entry, heldIn: this.#epochs?.epoch });
    this.#afterSave(() => {});
  }

  #repeatOutcome(entry: Entry<Command>): void {
    const { id, status, failure } = entry;
    if (failure !== undefined) this.#afterSave(() => this.#events.onOutcome(id, { failure }));
    // This node may not have applied the command yet.
    else if (status === "done") this.#send(entry, true);
  }

  #send(entry: Entry<Command>, isRepeat: boolean): void {
    const { command, serial, version } = entry;
    this.#member.write(command, { writer: this.#journal.writer, serial, isRepeat, version }).then(
      (written) => this.#finish(entry, written),
      () => {},
    ); // The node has stopped or is outdated. The next node retries the command.
  }

  #finish(entry: Entry<Command>, written: WriteResult<State>): void {
    const { id, serial } = entry;
    if (entry.status === "waiting") this.#waiting -= 1;
    if (written.outcome === "done") {
      // Before the save, so that the command is never both applied and pending. If the save is lost, a retry is
      // harmless.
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
      this.#member.localRejections?.forget(this.#journal.writer, serial);
      this.#show(ended);
      this.#events.onOutcome(id, { failure: ended.failure });
    });
  }

  /** Returns whether a command waits for its admission, and no node has ever sent it. */
  isHeld(id: string): boolean {
    const entry = this.#journal.entries.get(id);
    return entry?.status === "waiting" && entry.heldIn !== undefined && entry.heldIn === this.#epochs?.epoch;
  }

  /** Withdraws a waiting command, or removes a refused or unknown command. Resolves to whether that was possible. */
  async discard(id: string): Promise<boolean> {
    if (this.isHeld(id)) this.#finish(this.#journal.entries.get(id)!, { outcome: "withdrawn" });
    await this.#journal.save(); // After the save, the command is in the member's outbox.
    const entry = this.#journal.entries.get(id);
    if (entry === undefined || entry.status === "done") return false;
    if (entry.status === "waiting") {
      if (!this.#member.withdraw({ writer: this.#journal.writer, serial: entry.serial })) return false;
      this.#journal.put({ ...entry, status: "discarded", failure: DISCARDED });
    } else if (entry.status !== "discarded") {
      // The tab that wrote the command may not know the outcome yet, and resubmit it.
      this.#journal.put({ ...entry, status: "discarded" });
    } else if (entry.failure?.detail !== "discarded") {
      return false;
    }
    await this.#journal.save();
    this.#hide(id);
    return true;
  }

  /** Records that a tab knows the outcome of its command. The next save removes the row. */
  acknowledge(id: string): void {
    const entry = this.#journal.entries.get(id);
    if (entry === undefined || entry.status === "waiting" || entry.status === "unknown") return;
    this.#journal.remove(entry);
    if (entry.status === "refused") this.#afterSave(() => this.#hide(id));
  }

  #afterSave(action: () => void): void {
    this.#journal.save().then(action).catch(this.#events.onFailure);
  }

  #show(entry: Entry<Command>): void {
    const pending = pendingOf(entry);
    if (pending === undefined) return this.#hide(entry.id);
    this.#visible.set(entry.id, pending);
    this.#onChange();
  }

  #hide(id: string): void {
    if (this.#visible.delete(id)) this.#onChange();
  }

  #onChange(): void {
    this.#pending = undefined;
    this.#events.onChange();
  }
}
