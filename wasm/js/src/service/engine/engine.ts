import { assertNever } from "../../check.js";
import { explainPolicy } from "../../policy.js";
import { StartCode } from "../../wasm/codes.js";
import * as glue from "../../wasm/service.js";
import { base64 } from "../../wasm/service_inline.js";
import { MARKS, type Verdict } from "../machine/commands.js";
import { ServiceError } from "../base/error.js";
import { KEEP_STORE } from "../machine/failures.js";
import { type Changes, type Item, ItemReader, type Outcome, type Proposal, outcomeOf } from "../base/items.js";
import { RECORD_KEY, lastIndexIn, withCommitIndex } from "../storage/keys.js";
import type { Encoded } from "../machine/machine.js";
import { type Status, readStatus } from "./status.js";
import { type NodeView, readView } from "./view.js";

/** Identifies a client's write for deduplication. A session expires after a day without use. */
export interface ClientWrite {
  readonly session: number;
  /** The sequence number of the write in its session. */
  readonly number: number;
  /** The first unacknowledged sequence number. A value of 0 or 1 opens the session. */
  readonly openFrom: number;
}

/** Says which responses a client has received. */
export type Acknowledgement = Omit<ClientWrite, "number">;

const NO_MARK = 0;

let loading: Promise<WebAssembly.Memory> | undefined;

/** Compiles the module asynchronously when the first node starts, so that importing the package costs nothing. */
function loadModule(): Promise<WebAssembly.Memory> {
  loading ??= WebAssembly.compile(Uint8Array.fromBase64(base64))
    .then((module) => glue.initSync({ module }).memory)
    .catch(explainPolicy);
  return loading;
}

const NEWER = "a newer version of raftbare has written it, or a program that starts with `name`";
const DAMAGED = "a part of it is missing or cannot be read";
const DO_NOT_WIPE =
  "Do not start this node with an empty store: it has forgotten its votes, and the cluster could lose data";

/** Decodes the result of `RawService.start`. Returns `undefined` if the node has started. */
function startError(result: number, id: number, isStatic: boolean): ServiceError | undefined {
  if (result > 0) {
    return new ServiceError(
      "stopped",
      `this store belongs to node ${result}, not to node ${id}: give each node its own`,
    );
  }
  const unusable = `${isStatic ? `the store of node ${id}` : "the store"} cannot be used`;
  const code = StartCode[-result]!;
  switch (code) {
    case "started":
      return undefined;
    case "damaged":
      return new ServiceError("stopped", `${unusable}: ${DAMAGED}. ${isStatic ? DO_NOT_WIPE : KEEP_STORE}`);
    case "newerFormat":
      return new ServiceError("stopped", `${unusable}: ${NEWER}`, undefined, "outdated");
    default:
      return assertNever(code);
  }
}

/** A node in the WebAssembly module; see `wasm/src/service.rs`. The module calls back only for a verdict. */
export class Engine {
  readonly #raw = new glue.RawService();
  readonly #memory: WebAssembly.Memory;
  /** The application's version, or 0 without `needsVersion`. */
  readonly version: number;
  #status: { readonly text: string; readonly value: Status } | undefined;

  private constructor(memory: WebAssembly.Memory, version: number) {
    this.#memory = memory;
    this.version = version;
  }

  /**
   * Starts a node from the rows of its store. `version` is 0 for an application without `needsVersion`.
   *
   * If `firstNodes` is empty, {@link configure} decides the membership, and `id` is used only for an empty store. With
   * `isAlone`, the node makes itself the only member.
   */
  static async start(
    id: number,
    firstNodes: readonly number[],
    rows: ReadonlyMap<number, Uint8Array>,
    version: number,
    isAlone = false,
  ): Promise<Engine> {
    return new Engine(await loadModule(), version).#start(id, firstNodes, rows, isAlone);
  }

  #start(id: number, firstNodes: readonly number[], rows: ReadonlyMap<number, Uint8Array>, isAlone: boolean): this {
    const raw = this.#raw;
    for (const [key, row] of [...rows].sort(([a], [b]) => a - b)) {
      if (key === RECORD_KEY) continue;
      this.#put(row);
      raw.load(key);
    }
    this.#putIds([...firstNodes].sort((a, b) => a - b));
    const [seed, storeId] = crypto.getRandomValues(new BigUint64Array(2));
    const result = raw.start(id, seed!, storeId! | 1n, this.version, isAlone);
    const error = startError(result, id, firstNodes.length > 0);
    if (error === undefined) return this;
    raw.free();
    throw error;
  }

  /** Returns whether the log in these rows has a command after an index, be it committed or not. */
  hasCommandsAfter(rows: ReadonlyMap<number, Uint8Array>, index: number): boolean {
    const committed = withCommitIndex(rows, lastIndexIn(rows));
    const scratch = new Engine(this.#memory, this.version).#start(1, [], committed, false);
    const items = scratch.turn(0);
    scratch.free();
    return items.some((item) => item.type === "apply" && item.index > index);
  }

  #put(bytes: Uint8Array): void {
    const address = this.#raw.reserve(bytes.length);
    // Read `buffer` after `reserve`: growing the memory replaces it.
    new Uint8Array(this.#memory.buffer, address, bytes.length).set(bytes);
  }

  #putIds(ids: readonly number[]): void {
    this.#put(new Uint8Array(BigUint64Array.from(ids, BigInt).buffer));
  }

  #read(address: number): ItemReader {
    return new ItemReader(this.#memory.buffer as ArrayBuffer, address);
  }

  /** Asks for a verdict on each command before it enters the log of this leader. */
  setJudge(judge: (proposal: Proposal) => Verdict | undefined): void {
    const decide = (address: number): number => {
      try {
        const verdict = judge(this.#read(address).proposal());
        return verdict === undefined ? NO_MARK : MARKS[verdict];
      } catch {
        return NO_MARK; // An exception must not unwind through the module. It recurs when the command is applied.
      }
    };
    this.#raw.set_judge({ decide });
  }

  receive(packet: Uint8Array, nowMs: number): void {
    this.#put(packet);
    this.#raw.receive(nowMs);
  }

  /** Starts a write, or a read if there is no command. Returns the request ID, or why the request cannot start. */
  request(command: Encoded | undefined, nowMs: number, client?: ClientWrite): number | Outcome {
    const id = command === undefined ? this.#raw.read(nowMs) : this.#write(command, nowMs, client);
    return id > 0 ? id : outcomeOf(id);
  }

  #write({ bytes, needs }: Encoded, nowMs: number, client: ClientWrite | undefined): number {
    this.#put(bytes);
    if (client === undefined) return this.#raw.write(needs, nowMs);
    return this.#raw.write_for_client(needs, client.session, client.number, client.openFrom, nowMs);
  }

  view(): NodeView {
    return readView(this.#read(this.#raw.view()));
  }

  /** Proposes the next step towards this membership, if this node is the leader. */
  configure(voters: readonly number[], learners: readonly number[]): void {
    this.#putIds([...voters, ...learners]);
    this.#raw.configure(voters.length);
  }

  /** Advances the node. Returns the work that the caller must execute, in order. */
  turn(nowMs: number): Item[] {
    return this.#read(this.#raw.turn(nowMs)).items();
  }

  /** Returns the time at which {@link turn} must be called, unless input arrives earlier. */
  deadline(nowMs: number): number {
    return this.#raw.deadline(nowMs);
  }

  /** Reports that the last batch is durable. */
  stored(): void {
    this.#raw.stored();
  }

  /** Lets a node that keeps a last copy take part again. */
  unseal(): void {
    this.#raw.unseal();
  }

  /** Keeps this node out of its cluster, because the leader has other commands at the same positions. */
  keepLastCopy(): void {
    this.#raw.keep_last_copy();
  }

  /** After the next snapshot, new members get that snapshot, and none of the commands before it. */
  dropLogAtNextSnapshot(): void {
    this.#raw.drop_log_at_next_snapshot();
  }

  /** The number of sessions, which each snapshot includes. Each client has one, and so has each start of a node. */
  get sessionCount(): number {
    return this.#raw.session_count();
  }

  /** Makes the next turn request a snapshot. */
  saveSoon(): void {
    this.#raw.save_soon();
  }

  /** Supplies the state for the snapshot that a `save` item has requested. */
  save(state: Uint8Array): void {
    this.#put(state);
    this.#raw.save();
  }

  /** Declines a `save` item. The engine requests no further snapshot until {@link saveSoon}. */
  keepLog(): void {
    this.#raw.keep_log();
  }

  /** Returns the status, which stays the same object while nothing changes. */
  status(nowMs: number, version: number, moreProblems: readonly string[]): Status {
    const status = readStatus(this.#read(this.#raw.status(nowMs)), version);
    const value = { ...status, problems: [...status.problems, ...moreProblems] };
    const text = JSON.stringify(value);
    if (this.#status?.text !== text) this.#status = { text, value };
    return this.#status!.value;
  }

  /** Starts a graceful shutdown, which transfers the leadership. */
  leave(nowMs: number): void {
    this.#raw.leave(nowMs);
  }

  /** Returns unsaved metadata: the node's identity before the first turn, and the commit index after the last turn. */
  unsaved(): Changes {
    const [item] = this.#read(this.#raw.unsaved()).items();
    return item?.type === "store" ? item.changes : new Map();
  }

  free(): void {
    this.#raw.free();
  }
}
