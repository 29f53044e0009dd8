import { ServiceError, rejectionOf } from "../base/error.js";
import type { CommandTag } from "./serials.js";

/** As many as a node can have requests in flight. */
export const MAX_REJECTIONS = 4_096;
const MAX_MESSAGE_LENGTH = 1_000;

/** The writer of commands without a tag. The engine deduplicates them, and their log index serves as their serial. */
export const UNTAGGED = 0;

/**
 * The most recent rejections. This table is part of the replicated state, because a writer can learn from a snapshot
 * that its command is done, and must not mistake a rejection for a success. The messages of exceptions differ between
 * engines, so nothing may depend on them, not even a checksum.
 */
export class Rejections {
  /** The messages by `writer:serial`, the oldest first. */
  #messages = new Map<string, string>();
  /** The exceptions behind those messages that are not from a `Rejection`. Snapshots do not have them. */
  readonly #causes = new Map<string, unknown>();
  /** The serial of each writer's last evicted rejection. The outcomes up to that serial are unknown. */
  #evicted = new Map<number, number>();

  record(index: number, tag: CommandTag | undefined, message: string, cause: unknown): void {
    const [writer, serial] = tag ?? [UNTAGGED, index];
    this.#messages.set(`${writer}:${serial}`, message.slice(0, MAX_MESSAGE_LENGTH));
    if (cause !== undefined) this.#causes.set(`${writer}:${serial}`, cause);
    if (this.#messages.size <= MAX_REJECTIONS) return;
    const oldest = this.#messages.keys().next().value!;
    this.#messages.delete(oldest);
    this.#causes.delete(oldest);
    this.#evicted.set(...(oldest.split(":").map(Number) as [number, number]));
  }

  /** Returns the error of a command that is done, or `undefined` if the command was applied. */
  errorOf(writer: number, serial: number): ServiceError | undefined {
    const message = this.#messages.get(`${writer}:${serial}`);
    if (message !== undefined) return rejectionOf(message, this.#causes.get(`${writer}:${serial}`));
    if (serial > (this.#evicted.get(writer) ?? 0)) return undefined;
    const unknown = "the cluster no longer knows whether the command was applied or rejected: look at the state";
    return new ServiceError("timed-out", unknown, undefined, "unknown");
  }

  /** Returns the serials of a writer's rejections. */
  serialsOf(writer: number): number[] {
    const prefix = `${writer}:`;
    return [...this.#messages.keys()]
      .filter((key) => key.startsWith(prefix))
      .map((key) => Number(key.slice(prefix.length)));
  }

  /** Returns whether the same commands were rejected, whatever the messages. */
  equals(other: Rejections): boolean {
    return [...this.#messages.keys()].join() === [...other.#messages.keys()].join();
  }

  /** Drops a rejection. Its writer must never ask again, because the command then counts as applied. */
  forget(writer: number, serial: number): void {
    this.#messages.delete(`${writer}:${serial}`);
    this.#causes.delete(`${writer}:${serial}`);
  }

  /** Encodes the table as JSON. Without rejections, the result is empty. */
  save(): Uint8Array {
    if (this.#messages.size === 0 && this.#evicted.size === 0) return new Uint8Array();
    return new TextEncoder().encode(JSON.stringify([[...this.#messages], [...this.#evicted]]));
  }

  load(bytes: Uint8Array): void {
    const [messages, evicted]: [[string, string][]?, [number, number][]?] =
      bytes.length === 0 ? [] : JSON.parse(new TextDecoder().decode(bytes));
    this.#messages = new Map(messages);
    this.#causes.clear();
    this.#evicted = new Map(evicted);
  }
}
