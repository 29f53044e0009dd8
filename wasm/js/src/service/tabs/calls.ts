import { ServiceError } from "../error.js";
import type { Answer, Call, Request } from "./protocol.js";

type WithoutId<T> = T extends unknown ? Omit<T, "id"> : never;

interface Open<State, Command> {
  call: Call<Command>;
  readonly answer: Promise<Answer<State>>;
  resolve(answer: Answer<State>): void;
  reject(error: ServiceError): void;
}

/** The calls of a guest that have no answer. Each new host gets them again. */
export class Calls<State, Command> {
  readonly guest = crypto.getRandomValues(new BigUint64Array(1))[0]!.toString(36);
  readonly #open = new Map<string, Open<State, Command>>();
  #count = 0;
  #tab: string | undefined;
  #queue: Request<Command>[] = [];
  #send: (requests: readonly Request<Command>[]) => void = () => {};

  get isEmpty(): boolean {
    return this.#open.size === 0;
  }

  /** Turns to a new host, which runs in the tab of the guest `tab`. */
  connect(tab: string, send: (requests: readonly Request<Command>[]) => void): void {
    for (const open of this.#open.values()) {
      if (open.call.type === "write" && tab !== this.#tab) open.call = { ...open.call, wasElsewhere: true };
    }
    this.#tab = tab;
    this.#send = send;
    this.#queue = [];
    this.#post({ type: "poll", acknowledged: [] });
    for (const { call } of this.#open.values()) this.#post(call);
  }

  begin(request: WithoutId<Call<Command>>): { readonly id: string; readonly answer: Promise<Answer<State>> } {
    this.#count += 1;
    const call = { ...request, id: `${this.guest}:${this.#count}` };
    let ends!: Pick<Open<State, Command>, "resolve" | "reject">;
    const answer = new Promise<Answer<State>>((resolve, reject) => {
      ends = { resolve, reject };
    });
    this.#open.set(call.id, { call, answer, ...ends });
    this.#post(call);
    return { id: call.id, answer };
  }

  /** Sends a request, together with the others of this moment. */
  #post(request: Request<Command>): void {
    if (this.#queue.push(request) > 1) return;
    queueMicrotask(() => {
      if (this.#queue.length > 0) this.#send(this.#queue.splice(0));
    });
  }

  noteStored(pending: readonly { readonly id: string }[]): void {
    for (const { id } of pending) {
      const open = this.#open.get(id);
      if (open?.call.type === "write") open.call = { ...open.call, wasStored: true };
    }
  }

  /** Ends the calls with the answers of a frame, and asks for the next frame. Returns the ids that the host can forget. */
  settle(answers: readonly Answer<State>[]): string[] {
    // A failure that no call waits for stays among the pending commands.
    const acknowledged = answers
      .filter(({ id, failure }) => failure === undefined || this.#open.has(id))
      .map(({ id }) => id);
    for (const answer of answers) {
      const { id, failure } = answer;
      if (failure === undefined) this.#take(id)?.resolve(answer);
      else this.reject(id, new ServiceError(failure.code, failure.message, undefined, failure.detail));
    }
    this.#post({ type: "poll", acknowledged });
    return acknowledged;
  }

  reject(id: string, error: ServiceError): void {
    this.#take(id)?.reject(error);
  }

  /** `error` learns whether the call is a write that is stored. */
  rejectAll(error: (isStored: boolean) => ServiceError): void {
    for (const [id, { call }] of this.#open) this.reject(id, error(call.type === "write" && call.wasStored));
  }

  /** Resolves when the calls so far have ended. */
  answered(): Promise<unknown> {
    return Promise.allSettled([...this.#open.values()].map(({ answer }) => answer));
  }

  #take(id: string): Open<State, Command> | undefined {
    const open = this.#open.get(id);
    this.#open.delete(id);
    return open;
  }
}
