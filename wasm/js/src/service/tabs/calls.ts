import { type ServiceError, errorOf } from "../base/error.js";
import type { CallResult, Call, Request, Write } from "./protocol.js";

/** A tab that was suspended can adopt a write long after its page was left. An older write could overwrite newer ones. */
const MAX_ADOPTED_AGE_MS = 10_000;

type WithoutId<T> = T extends unknown ? Omit<T, "id"> : never;

interface OpenCall<State, Command> {
  call: Call<Command>;
  /** The writes of another tab that are sent before this call. */
  readonly adopted: readonly Write<Command>[];
  /** The tab to whose host the call was last sent. */
  sentTo?: string | undefined;
  readonly result: Promise<CallResult<State>>;
  resolve(result: CallResult<State>): void;
  reject(error: ServiceError): void;
}

/** The calls of a guest that have no result yet. They are resent on each new connection. */
export class Calls<State, Command> {
  readonly guest = crypto.getRandomValues(new BigUint64Array(1))[0]!.toString(36);
  readonly #open = new Map<string, OpenCall<State, Command>>();
  #count = 0;
  #tab: string | undefined;
  /** The IDs in the last poll, which can be lost until a frame follows. */
  #acknowledged: string[] = [];
  #queue: Request<Command>[] = [];
  #send: (requests: readonly Request<Command>[]) => void = () => {};
  /** Defined while the page is left. */
  #sendToTabs: ((writes: readonly Write<Command>[]) => void) | undefined;
  /**
   * The IDs of the writes that several tabs can submit. They are never acknowledged, so the journal recognizes each
   * duplicate.
   */
  readonly #shared = new Set<string>();

  get isEmpty(): boolean {
    return this.#open.size === 0;
  }

  /** Switches to a new host, which runs in the tab of the guest `tab`. */
  connect(tab: string, send: (requests: readonly Request<Command>[]) => void): void {
    this.#tab = tab;
    this.#send = send;
    this.#queue = [];
    this.#enqueue({ type: "poll", acknowledged: this.#acknowledged });
    for (const open of this.#open.values()) this.#submit(open);
  }

  begin(
    request: WithoutId<Call<Command>>,
    adopted: readonly Write<Command>[] = [],
  ): { readonly id: string; readonly result: Promise<CallResult<State>> } {
    this.#count += 1;
    const call = { ...request, id: `${this.guest}:${this.#count}` };
    const { promise: result, ...resolvers } = Promise.withResolvers<CallResult<State>>();
    const open = { call, adopted, result, ...resolvers };
    this.#open.set(call.id, open);
    this.#submit(open);
    if (call.type === "write") this.#sendToTabs?.(this.#share(open));
    return { id: call.id, result };
  }

  /**
   * Passes the writes that may not be stored yet to `send`, and each later write too. A page that is left cannot resend
   * them if the host changes, so the other tabs {@link adopt} them. `undefined` ends this.
   */
  entrust(send: ((writes: readonly Write<Command>[]) => void) | undefined): void {
    this.#sendToTabs = send;
    send?.([...this.#open.values()].flatMap((open) => this.#share(open)));
  }

  #share(open: OpenCall<State, Command>): readonly Write<Command>[] {
    if (open.call.type !== "write" || open.call.wasStored) return open.adopted;
    open.call = { ...open.call, wasElsewhere: true };
    this.#shared.add(open.call.id);
    return [open.call];
  }

  /** Sends the writes of another tab to each host, until they are stored or too old. */
  adopt(writes: readonly Write<Command>[]): void {
    if (writes.length === 0) return;
    for (const { id } of writes) this.#shared.add(id);
    // Their answers go to the writer. But a host answers `discard` only when earlier writes are stored.
    this.begin({ type: "discard", target: "" }, writes).result.catch(() => {});
  }

  #submit(open: OpenCall<State, Command>): void {
    const { call, sentTo = this.#tab } = open;
    const recent = open.adopted.filter(({ writtenAt }) => Date.now() - writtenAt < MAX_ADOPTED_AGE_MS);
    for (const write of recent) this.#enqueue(write);
    if (call.type === "write" && sentTo !== this.#tab) open.call = { ...call, wasElsewhere: true };
    open.sentTo = this.#tab;
    this.#enqueue(open.call);
  }

  /** Queues a request. All requests of one microtask are sent together. */
  #enqueue(request: Request<Command>): void {
    if (this.#queue.push(request) > 1) return;
    queueMicrotask(() => {
      if (this.#queue.length > 0) this.#send(this.#queue.splice(0));
    });
  }

  markStored(pending: readonly { readonly id: string }[]): void {
    for (const { id } of pending) {
      const open = this.#open.get(id);
      if (open?.call.type === "write") open.call = { ...open.call, wasStored: true };
    }
  }

  /** Completes calls with the results of a frame, and polls for the next frame. Returns the acknowledged IDs. */
  settle(answers: readonly CallResult<State>[]): string[] {
    // A failure that no call waits for stays among the pending commands.
    const acknowledged = answers
      .filter(({ id, failure }) => (failure === undefined || this.#open.has(id)) && !this.#shared.has(id))
      .map(({ id }) => id);
    for (const result of answers) {
      const { id, failure } = result;
      if (failure === undefined) this.#take(id)?.resolve(result);
      else this.reject(id, errorOf(failure));
    }
    this.#acknowledged = acknowledged;
    this.#enqueue({ type: "poll", acknowledged });
    return acknowledged;
  }

  reject(id: string, error: ServiceError): void {
    this.#take(id)?.reject(error);
  }

  /** Rejects all calls. `error` is told whether the call is a write that is already stored. */
  rejectAll(error: (isStored: boolean) => ServiceError): void {
    for (const [id, { call }] of this.#open) this.reject(id, error(call.type === "write" && call.wasStored));
  }

  /** Resolves when all current calls have completed. */
  allSettled(): Promise<unknown> {
    return Promise.allSettled([...this.#open.values()].map(({ result }) => result));
  }

  #take(id: string): OpenCall<State, Command> | undefined {
    const open = this.#open.get(id);
    this.#open.delete(id);
    return open;
  }
}
