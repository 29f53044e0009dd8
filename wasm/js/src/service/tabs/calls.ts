import { type ServiceError, errorOf } from "../error.js";
import type { CallResult, Call, Request } from "./protocol.js";

type WithoutId<T> = T extends unknown ? Omit<T, "id"> : never;

interface OpenCall<State, Command> {
  call: Call<Command>;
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
  /** Defined if the host must not get this guest's writes. */
  #takeOver: (() => void) | undefined;
  #isWithholding = false;

  /** Whether a write waits for the next host. So do all later calls, to keep their order. */
  get isWithholding(): boolean {
    return this.#isWithholding;
  }

  get isEmpty(): boolean {
    return this.#open.size === 0;
  }

  /** Switches to a new host, which runs in the tab of the guest `tab`. With `takeOver`, a write calls that instead. */
  connect(tab: string, send: (requests: readonly Request<Command>[]) => void, takeOver?: () => void): void {
    this.#takeOver = takeOver;
    this.#isWithholding = false;
    this.#tab = tab;
    this.#send = send;
    this.#queue = [];
    this.#enqueue({ type: "poll", acknowledged: this.#acknowledged });
    for (const open of this.#open.values()) this.#submit(open);
  }

  begin(request: WithoutId<Call<Command>>): { readonly id: string; readonly result: Promise<CallResult<State>> } {
    this.#count += 1;
    const call = { ...request, id: `${this.guest}:${this.#count}` };
    let resolvers!: Pick<OpenCall<State, Command>, "resolve" | "reject">;
    const result = new Promise<CallResult<State>>((resolve, reject) => {
      resolvers = { resolve, reject };
    });
    const open = { call, result, ...resolvers };
    this.#open.set(call.id, open);
    this.#submit(open);
    return { id: call.id, result };
  }

  #submit(open: OpenCall<State, Command>): void {
    const { call, sentTo = this.#tab } = open;
    if (this.#isWithholding) return;
    if (call.type === "write" && this.#takeOver !== undefined) {
      this.#isWithholding = true;
      this.#takeOver();
      return;
    }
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
      .filter(({ id, failure }) => failure === undefined || this.#open.has(id))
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
