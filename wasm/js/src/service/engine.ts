import * as glue from "../wasm/service.js";
import { base64 } from "../wasm/service_inline.js";
import { ServiceError } from "./error.js";
import { KEEP_STORE } from "./failures.js";
import { type Changes, type Item, ItemReader, type Outcome, outcomeOf } from "./items.js";
import type { Encoded } from "./machine.js";
import { type Status, readStatus } from "./status.js";
import { type View, readView } from "./view.js";

/** The name of a command that a client can repeat. The session ends when it was not used for a day. */
export interface ClientWrite {
  readonly session: number;
  readonly number: number;
  /** The client has the answers to all commands with lower numbers. Up to 1, this opens the session. */
  readonly openFrom: number;
}

let loading: Promise<WebAssembly.Memory> | undefined;

/** Compiles the module when the first node starts. So the import itself costs nothing, and the page goes on meanwhile. */
function loadModule(): Promise<WebAssembly.Memory> {
  const bytes = () => Uint8Array.from(atob(base64), (byte) => byte.charCodeAt(0));
  loading ??= WebAssembly.compile(bytes()).then((module) => glue.initSync({ module }).memory);
  return loading;
}

const NEWER = "a newer version of raftbare has written it, or a program that starts with `name`";
const DAMAGED = "a part of it is missing or cannot be read";
const KEEP_OUT =
  "Do not start this node with an empty store: it has forgotten its votes, and the cluster could lose data";

/** A node in the module; see `wasm/src/service.rs`. No call of the module calls JavaScript. */
export class Engine {
  readonly #raw = new glue.RawService();
  readonly #memory: WebAssembly.Memory;
  #status: { readonly text: string; readonly value: Status } | undefined;

  private constructor(memory: WebAssembly.Memory) {
    this.#memory = memory;
  }

  /**
   * Starts a node with the rows of its store. `version` is 0 for a program without `needsVersion`.
   *
   * Without first nodes, {@link configure} decides who is a member, and `id` counts only for an empty store. A node that
   * `isAlone` makes itself the only member.
   */
  static async start(
    id: number,
    firstNodes: readonly number[],
    rows: ReadonlyMap<number, Uint8Array>,
    version: number,
    isAlone = false,
  ): Promise<Engine> {
    const engine = new Engine(await loadModule());
    const raw = engine.#raw;
    for (const [key, row] of [...rows].sort(([a], [b]) => a - b)) {
      engine.#put(row);
      raw.load(key);
    }
    engine.#putNumbers([...firstNodes].sort((a, b) => a - b));
    const [seed, store] = crypto.getRandomValues(new BigUint64Array(2));
    const owner = raw.start(id, seed!, store! | 1n, version, isAlone);
    if (owner === 0) return engine;
    raw.free();
    if (owner > 0) {
      throw new ServiceError(
        "stopped",
        `this store belongs to node ${owner}, not to node ${id}: give each node its own`,
      );
    }
    const advice = owner === -2 ? NEWER : `${DAMAGED}. ${firstNodes.length > 0 ? KEEP_OUT : KEEP_STORE}`;
    const detail = owner === -2 ? "outdated" : undefined;
    const what = firstNodes.length > 0 ? `the store of node ${id}` : "the store";
    throw new ServiceError("stopped", `${what} cannot be used: ${advice}`, undefined, detail);
  }

  #put(bytes: Uint8Array): void {
    const address = this.#raw.reserve(bytes.length);
    // Only now: memory that has grown has another buffer.
    new Uint8Array(this.#memory.buffer, address, bytes.length).set(bytes);
  }

  #putNumbers(numbers: readonly number[]): void {
    this.#put(new Uint8Array(BigUint64Array.from(numbers, BigInt).buffer));
  }

  #read(address: number): ItemReader {
    return new ItemReader(this.#memory.buffer as ArrayBuffer, address);
  }

  receive(packet: Uint8Array, nowMs: number): void {
    this.#put(packet);
    this.#raw.receive(nowMs);
  }

  /** Begins a write, or a read if there is no command. Returns its number, or why it cannot begin. */
  request(command: Encoded | undefined, nowMs: number, client?: ClientWrite): number | Outcome {
    const number = command === undefined ? this.#raw.read(nowMs) : this.#write(command, nowMs, client);
    return number > 0 ? number : outcomeOf(number);
  }

  #write({ bytes, needs }: Encoded, nowMs: number, client: ClientWrite | undefined): number {
    this.#put(bytes);
    if (client === undefined) return this.#raw.write(needs, nowMs);
    return this.#raw.write_for_client(needs, client.session, client.number, client.openFrom, nowMs);
  }

  view(): View {
    return readView(this.#read(this.#raw.view()));
  }

  /** Takes the next step towards these members, if this node leads. */
  configure(voters: readonly number[], copies: readonly number[]): void {
    this.#putNumbers([...voters, ...copies]);
    this.#raw.configure(voters.length);
  }

  /** Does all that is due. Returns what follows from it. */
  turn(nowMs: number): Item[] {
    return this.#read(this.#raw.turn(nowMs)).items();
  }

  /** When {@link turn} must be called, if nothing happens before. */
  deadline(nowMs: number): number {
    return this.#raw.deadline(nowMs);
  }

  /** The last batch is stored. */
  stored(): void {
    this.#raw.stored();
  }

  /** Hands over the state for a snapshot. */
  save(state: Uint8Array): void {
    this.#put(state);
    this.#raw.save();
  }

  /** Returns the same object while nothing changes. */
  status(nowMs: number, version: number): Status {
    const value = readStatus(this.#read(this.#raw.status(nowMs)), version);
    const text = JSON.stringify(value);
    if (this.#status?.text !== text) this.#status = { text, value };
    return this.#status!.value;
  }

  /** Begins to hand over. */
  leave(nowMs: number): void {
    this.#raw.leave(nowMs);
  }

  /** Returns what the store must know before the first turn, and should know after the last one. */
  unsaved(): Changes {
    const [item] = this.#read(this.#raw.unsaved()).items();
    return item?.type === "store" ? item.changes : new Map();
  }

  free(): void {
    this.#raw.free();
  }
}
