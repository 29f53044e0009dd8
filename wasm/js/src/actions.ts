import type { Action } from "./action.js";
import type { LogEntries } from "./entries.js";
import type { Message } from "./message.js";
import { formatAction } from "./notation.js";
import { show } from "./show.js";

/**
 * The pending actions by kind. Reading them does not take them: use {@link RaftNode.drainActions} for that.
 *
 * ```ts
 * node.actions.setElectionTimeout; // whether you must restart the timer
 * node.actions.sendMessages.get(2n); // the pending message for node 2
 * ```
 */
export class Actions implements Iterable<Action> {
  readonly #all: readonly Action[];

  /** @internal */
  constructor(all: readonly Action[]) {
    this.#all = all;
  }

  /** Whether {@link SetElectionTimeout} is pending. */
  get setElectionTimeout(): boolean {
    return this.#all.some((action) => action.type === "setElectionTimeout");
  }

  /** Whether {@link SaveCurrentTerm} is pending. */
  get saveCurrentTerm(): boolean {
    return this.#all.some((action) => action.type === "saveCurrentTerm");
  }

  /** Whether {@link SaveVotedFor} is pending. */
  get saveVotedFor(): boolean {
    return this.#all.some((action) => action.type === "saveVotedFor");
  }

  /** The message of the pending {@link BroadcastMessage}. */
  get broadcastMessage(): Message | undefined {
    return this.#all.find((action) => action.type === "broadcastMessage")?.message;
  }

  /** The entries of the pending {@link AppendLogEntries}. */
  get appendLogEntries(): LogEntries | undefined {
    return this.#all.find((action) => action.type === "appendLogEntries")?.entries;
  }

  /** The pending messages by receiver. */
  get sendMessages(): ReadonlyMap<bigint, Message> {
    const waiting = this.#all.filter((action) => action.type === "sendMessage");
    return new Map(waiting.map(({ to, message }) => [to, message]));
  }

  /** The nodes with a pending {@link InstallSnapshot}. */
  get installSnapshots(): ReadonlySet<bigint> {
    return new Set(this.#all.filter((action) => action.type === "installSnapshot").map(({ to }) => to));
  }

  /** Whether no action is pending. */
  get isEmpty(): boolean {
    return this.#all.length === 0;
  }

  /** The actions in their order. */
  [Symbol.iterator](): IterableIterator<Action> {
    return this.#all.values();
  }

  /** The actions in the notation, for `JSON.stringify`. */
  toJSON(): string[] {
    return this.#all.map(formatAction);
  }

  static {
    show(Actions.prototype, "Actions", (actions) => [...actions]);
  }
}
