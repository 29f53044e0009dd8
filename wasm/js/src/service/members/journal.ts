import { type Failure, ServiceError } from "../base/error.js";
import { RELOAD } from "../machine/versions.js";
import type { PendingData } from "../base/pending.js";
import { FIRST_KEY, type SplitStore } from "./split-store.js";

const FORMAT = 1;
/** How long the outcome of a command is kept for a tab that does not acknowledge it. */
export const RETENTION_MS = 7 * 24 * 60 * 60 * 1_000;

/** A command, from the call of `write` until its tab has acknowledged the outcome. Stored as JSON. */
export interface Entry<Command> {
  readonly id: string;
  readonly serial: number;
  readonly writtenAt: number;
  /** The version of the application that wrote the command. */
  readonly version: number;
  readonly command: Command;
  readonly status: "waiting" | "done" | "discarded" | "refused" | "unknown";
  readonly failure?: Failure;
  /**
   * The epoch of a host that has held this command back, up to which no node has sent it. A flag would not do: a store
   * can hold a command that a release up to 0.1.7 has sent without changing this field.
   */
  readonly heldIn?: number | undefined;
}

/** The row at `FIRST_KEY`: this machine's writer ID and last serial, by which the cluster deduplicates commands. */
interface Header {
  readonly format: number;
  readonly writer: number;
  readonly serial: number;
}

/** The commands of this machine, as rows of JSON. Changes are made in memory, and {@link save} stores them together. */
export class Journal<Command> {
  readonly #store: SplitStore;
  #header: Header;
  /** The entries by ID, in ascending order of serials. */
  readonly #entries = new Map<string, Entry<Command>>();
  readonly #changes = new Map<number, Uint8Array | undefined>();
  #saved = Promise.resolve();
  #isSaveQueued = false;

  constructor(store: SplitStore) {
    this.#store = store;
    const header = store.rows.get(FIRST_KEY);
    this.#header = header === undefined ? { format: FORMAT, writer: randomWriter(), serial: 0 } : decode(header);
    if (this.#header.format !== FORMAT) {
      throw new ServiceError(
        "stopped",
        `a newer version of raftbare has written the store: ${RELOAD}`,
        undefined,
        "outdated",
      );
    }
    for (const [key, row] of [...store.rows].sort(([a], [b]) => b - a)) {
      if (key === FIRST_KEY) continue;
      const entry = decode<Entry<Command>>(row);
      this.#entries.set(entry.id, entry);
      if (isFinished(entry) && Date.now() - entry.writtenAt > RETENTION_MS) this.remove(entry);
    }
  }

  get writer(): number {
    return this.#header.writer;
  }

  get entries(): ReadonlyMap<string, Entry<Command>> {
    return this.#entries;
  }

  add(written: Omit<Entry<Command>, "serial" | "status">): Entry<Command> {
    // Serials are based on the clock, so that a store that was restored from a backup does not reuse them.
    const serial = Math.max(this.#header.serial + 1, Date.now() * 1_000);
    this.#header = { ...this.#header, serial };
    this.#changes.set(FIRST_KEY, encode(this.#header));
    return this.put({ ...written, serial, status: "waiting" });
  }

  put(entry: Entry<Command>): Entry<Command> {
    this.#entries.set(entry.id, entry);
    this.#changes.set(FIRST_KEY - entry.serial, encode(entry));
    return entry;
  }

  remove(entry: Entry<Command>): void {
    this.#entries.delete(entry.id);
    this.#changes.set(FIRST_KEY - entry.serial, undefined);
  }

  /** Resolves when all changes so far are durable. Calls are batched until the write starts. */
  save(): Promise<void> {
    if (this.#isSaveQueued) return this.#saved;
    this.#isSaveQueued = true;
    this.#saved = this.#saved.then(() => {
      this.#isSaveQueued = false;
      const changes = new Map(this.#changes);
      this.#changes.clear();
      return changes.size === 0 ? undefined : this.#store.write(changes);
    });
    return this.#saved;
  }
}

/** Returns whether an entry is kept only to tell its tab the outcome. */
export function isFinished({ status }: Entry<unknown>): boolean {
  return status === "done" || status === "discarded";
}

/** Returns an entry as tabs show it, or `undefined` if it is finished. */
export function pendingOf<Command>({
  id,
  command,
  writtenAt,
  status,
  failure,
}: Entry<Command>): PendingData<Command> | undefined {
  return status === "done" || status === "discarded"
    ? undefined
    : { id, command, writtenAt, status, problem: failure?.message };
}

function randomWriter(): number {
  return Number(crypto.getRandomValues(new BigUint64Array(1))[0]! >> 12n) + 1;
}

function encode(value: unknown): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(value));
}

function decode<T>(row: Uint8Array): T {
  return JSON.parse(new TextDecoder().decode(row)) as T;
}
