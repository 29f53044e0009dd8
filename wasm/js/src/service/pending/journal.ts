import { type Failure, ServiceError } from "../error.js";
import { RELOAD } from "../versions.js";
import type { PendingData } from "./pending.js";
import { FIRST_KEY, type SplitStore } from "./split-store.js";

const FORMAT = 1;
/** How long the outcome of a command is kept for a tab that does not take note of it. */
export const KEEP_MS = 7 * 24 * 60 * 60 * 1_000;

/** A command, from the call of `write` until its tab knows the outcome. */
export interface Entry<Command> {
  readonly id: string;
  readonly serial: number;
  readonly writtenAt: number;
  /** The version of the program that has written it. */
  readonly version: number;
  readonly command: Command;
  readonly status: "waiting" | "done" | "discarded" | "refused" | "unknown";
  readonly failure?: Failure;
}

/** The row with the first key. The cluster applies each serial of a writer once. */
interface Head {
  readonly format: number;
  readonly writer: number;
  readonly serial: number;
}

/** The commands of this machine, as rows of JSON. Changes are made in memory, and {@link save} stores them together. */
export class Journal<Command> {
  readonly #store: SplitStore;
  #head: Head;
  /** Serials rising. */
  readonly #entries = new Map<string, Entry<Command>>();
  readonly #changes = new Map<number, Uint8Array | undefined>();
  #saved = Promise.resolve();
  #isQueued = false;

  constructor(store: SplitStore) {
    this.#store = store;
    const head = store.rows.get(FIRST_KEY);
    this.#head = head === undefined ? { format: FORMAT, writer: randomWriter(), serial: 0 } : decode(head);
    if (this.#head.format !== FORMAT) {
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
      if (isOver(entry) && Date.now() - entry.writtenAt > KEEP_MS) this.remove(entry);
    }
  }

  get writer(): number {
    return this.#head.writer;
  }

  get entries(): ReadonlyMap<string, Entry<Command>> {
    return this.#entries;
  }

  add(written: Omit<Entry<Command>, "serial" | "status">): Entry<Command> {
    // With the time in them, serials are also new in a store that was restored from a backup.
    const serial = Math.max(this.#head.serial + 1, Date.now() * 1_000);
    this.#head = { ...this.#head, serial };
    this.#changes.set(FIRST_KEY, encode(this.#head));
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

  /** Resolves when all changes so far are stored. Calls share one promise until its write begins, so they also end together. */
  save(): Promise<void> {
    if (this.#isQueued) return this.#saved;
    this.#isQueued = true;
    this.#saved = this.#saved.then(() => {
      this.#isQueued = false;
      const changes = new Map(this.#changes);
      this.#changes.clear();
      return changes.size === 0 ? undefined : this.#store.write(changes);
    });
    return this.#saved;
  }
}

/** Returns whether an entry is only kept for its tab. */
export function isOver({ status }: Entry<unknown>): boolean {
  return status === "done" || status === "discarded";
}

/** Returns an entry as tabs show it, unless it is over. */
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
