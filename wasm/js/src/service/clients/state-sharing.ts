import type { ClientResponse } from "../../client/protocol.js";
import type { Service } from "../service.js";

type Source<State> = Pick<Service<State, unknown>, "state" | "status" | "subscribe">;

/** After sending states to watchers, the server pauses for this many times as long. So writes keep 80 % of its time. */
const PAUSE_FACTOR = 4;
/** Timers cannot make a shorter pause. The time remains owed. */
const MIN_PAUSE_MS = 1;
const MAX_PAUSE_MS = 2_000;

/** A state, with its counter. Clients compare counters only within one connection. */
interface Numbered<State> {
  readonly index: number;
  readonly value: State;
  /** All clients get this object, so that the state is checked and encoded only once. */
  response?: ClientResponse;
}

/** Shares each state among a server's clients, and gives the sending of states to watchers a part of the time. */
export class StateSharing<State> {
  readonly #service: Source<State>;
  readonly #toJson: (state: State) => unknown;
  #current: Numbered<State>;
  /** The counter of the state that watchers may get at once. So one write reaches all of them without a pause. */
  #released = 0;
  /** When watchers may get a newer state. */
  #resumeMs = 0;
  #pause: Promise<void> | undefined;

  constructor(service: Source<State>, toJson: (state: State) => unknown) {
    this.#service = service;
    this.#toJson = toJson;
    this.#current = { index: 1, value: service.state };
  }

  /** Returns the response with the current state, unless the client knows that state. */
  newerThan(known: number): ClientResponse | undefined {
    const current = this.#refresh();
    if (current.index <= known) return undefined;
    current.response ??= { state: { index: current.index, value: this.#toJson(current.value) } };
    return current.response;
  }

  /** Like {@link newerThan}, but first waits for the end of a pause. The watcher then skips the states in between. */
  async forWatcher(known: number): Promise<ClientResponse | undefined> {
    const { index } = this.#refresh();
    if (index <= known) return undefined;
    const pauseMs = this.#resumeMs - performance.now();
    if (index !== this.#released && pauseMs >= MIN_PAUSE_MS) {
      this.#pause ??= this.#waitWhileWriting(pauseMs).then(() => {
        this.#pause = undefined;
      });
      await this.#pause;
    }
    const startMs = performance.now();
    const response = this.newerThan(known);
    this.#released = this.#current.index;
    this.spend(performance.now() - startMs);
    return response;
  }

  /** Makes a pause. It ends early if the service stops, or if no write needs it for as long as the sending has taken. */
  #waitWhileWriting(pauseMs: number): Promise<void> {
    return new Promise((resolve) => {
      let timer: NodeJS.Timeout | undefined;
      let unsubscribe: (() => void) | undefined;
      const end = (): void => {
        clearTimeout(timer);
        unsubscribe?.();
        this.#resumeMs = 0;
        resolve();
      };
      const wait = (): void => {
        const before = this.#service.state;
        const check = (): void =>
          this.#service.state === before || performance.now() >= this.#resumeMs ? end() : wait();
        timer = setTimeout(check, pauseMs / PAUSE_FACTOR).unref();
      };
      if (this.#service.status.role === "stopped") return end();
      unsubscribe = this.#service.subscribe(() => this.#service.status.role === "stopped" && end());
      wait();
    });
  }

  /** Records the time that a response to a watcher has just taken. */
  spend(spentMs: number): void {
    const nowMs = performance.now();
    const owedUntilMs = Math.max(this.#resumeMs + spentMs, nowMs);
    this.#resumeMs = Math.min(owedUntilMs + spentMs * PAUSE_FACTOR, nowMs + MAX_PAUSE_MS);
  }

  #refresh(): Numbered<State> {
    const { state } = this.#service;
    if (state !== this.#current.value) this.#current = { index: this.#current.index + 1, value: state };
    return this.#current;
  }
}
