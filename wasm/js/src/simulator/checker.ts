import { describe, object, u64 } from "../check.js";
import { Writer } from "../codec/writer.js";
import { type LogEntries, checkEntries } from "../entries.js";
import type { Log } from "../log.js";
import { type Message, checkMessage } from "../message.js";
import { Node, handleOf } from "../node-class.js";
import { checkStored } from "../node-handle.js";
import { type LogPosition, checkPosition } from "../position.js";
import { show } from "../show.js";
import type { CommitStatus } from "../status.js";
import type { RawChecker } from "../wasm/classes.js";
import { CommitStatusCode } from "../wasm/codes.js";
import { simulator } from "./binding.js";
import { Handle } from "./handle.js";
import type { Violation } from "./state.js";

/** The data that a restart would find. */
export interface Stored {
  readonly currentTerm: bigint;
  readonly votedFor: bigint | undefined;
  readonly log: Log;
}

/**
 * Checks Raft's guarantees (figure 3), and the rules for integrations, on nodes that you run: put your own store and
 * transport around the `Node` of `raftbare/simulator`, inject faults, and tell the checker what happens. Each check
 * returns the violation, or `undefined`.
 *
 * ```ts
 * import { Checker, Node } from "raftbare/simulator";
 *
 * const checker = new Checker();
 * const node = Node.start(1n); // the simulator's Node: that of "raftbare" is in another module
 * // Before a message is sent:
 * checker.checkSent(to, message, readWhatIsOnDisk())?.property; // "Persist before send": sent too early
 * // After every input and every action:
 * checker.checkNode(node, readWhatIsOnDisk());
 * ```
 */
export class Checker extends Handle<RawChecker> {
  static {
    show(Checker.prototype, "Checker", (it) => it.view());
  }

  /** Creates a checker for one cluster. Use it across restarts of the nodes. */
  constructor() {
    super(new (simulator().RawChecker)());
  }

  /**
   * Checks a node after one of its steps, alone and against the other nodes: Election Safety, Leader Append-Only,
   * Leader Completeness, State Machine Safety, that terms and commits never go back, and that the store equals the
   * memory once no action is pending.
   */
  checkNode(node: Node, stored: Stored): Violation | undefined {
    if (!(node instanceof Node)) throw new TypeError(`node must be a Node, got ${describe(node)}`);
    const { binding, raw } = handleOf(node);
    if (binding !== simulator()) throw new TypeError("node must be a Node of raftbare/simulator");
    this.#setStored(stored);
    this.raw.checkNode(raw);
    return this.#violation;
  }

  /** Checks a message before it is sent: the data that it promises must be stored, and there is one vote per term. */
  checkSent(to: bigint, message: Message, stored: Stored): Violation | undefined {
    const checked = checkMessage(message);
    u64(to, "to");
    this.#setStored(stored);
    this.#put((writer) => writer.message(checked));
    this.raw.checkSent(to);
    return this.#violation;
  }

  /**
   * Checks stored entries: Log Matching. `commands` are numbers that identify the commands among the entries, one for
   * each; equal commands have equal numbers.
   */
  checkStored(entries: LogEntries, commands: Iterable<bigint>): Violation | undefined {
    const checked = checkEntries(entries, "entries");
    const numbers = Array.from(commands, (command) => u64(command, "commands[]"));
    let length = 0;
    this.#put((writer) => {
      writer.entries(checked);
      length = writer.length;
      for (const number of numbers) writer.bytes(new Uint8Array(new BigUint64Array([number]).buffer));
    });
    this.raw.checkStored(length);
    return this.#violation;
  }

  /** Checks a state machine after an entry was applied: at the same index, all must have the same digest. */
  checkApplied(id: bigint, applied: bigint, digest: bigint): Violation | undefined {
    this.raw.checkApplied(u64(id, "id"), u64(applied, "applied"), u64(digest, "digest"));
    return this.#violation;
  }

  /**
   * Checks the status that a node reports for a proposal: it must agree with the committed entries, and must never
   * change.
   */
  checkStatus(position: LogPosition, status: CommitStatus): Violation | undefined {
    const { term, index } = checkPosition(position, "position");
    const number = CommitStatusCode.indexOf(status);
    if (number < 0) throw new TypeError(`status must be one of ${CommitStatusCode.join(", ")}`);
    this.raw.checkStatus(term, index, number);
    return this.#violation;
  }

  /** Records that a node has crashed, so that its earlier volatile state no longer counts. */
  noteCrash(id: bigint): void {
    this.raw.noteCrash(u64(id, "id"));
  }

  /** The highest index that any node has known to be committed. */
  get commitIndex(): bigint {
    return this.raw.commitIndex();
  }

  get #violation(): Violation | undefined {
    return this.at(this.raw.violation()).violation();
  }

  #setStored(value: Stored): void {
    const given = object(value, "stored");
    const [currentTerm, votedFor, log] = checkStored(given.currentTerm, given.votedFor, given.log);
    let length = 0;
    this.#put((writer) => {
      writer.config(log.snapshotConfig);
      length = writer.length;
      writer.entries(log.entries);
    });
    this.raw.setStored(currentTerm, votedFor !== undefined, votedFor ?? 0n, length);
  }

  #put(write: (writer: Writer) => void): void {
    const writer = new Writer();
    write(writer);
    this.put(writer.take());
  }
}
