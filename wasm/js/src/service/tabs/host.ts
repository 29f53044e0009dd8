import { failureOf } from "../error.js";
import type { Member } from "../member.js";
import { Desk } from "../pending/desk.js";
import type { Journal } from "../pending/journal.js";
import { type Answer, type Call, type Frame, type Request, type View, guestOf } from "./protocol.js";

/** A guest, as the host knows it. */
interface Seat<State, Command> {
  isPolling: boolean;
  shown: View<State, Command> | undefined;
  answers: Answer<State>[];
}

export interface HostEvents<State, Command> {
  send(guest: string, frame: Frame<State, Command>): void;
  /** The store has failed, or a state cannot be sent. */
  onFailure(error: unknown): void;
}

/** Serves the guests of a node: executes their calls, and tells them what has changed. */
export class Host<State, Command> {
  readonly #member: Member<State, Command>;
  readonly #desk: Desk<State, Command>;
  readonly #events: HostEvents<State, Command>;
  readonly #seats = new Map<string, Seat<State, Command>>();
  #isAwake = false;
  #isEnded = false;

  constructor(member: Member<State, Command>, journal: Journal<Command>, events: HostEvents<State, Command>) {
    this.#member = member;
    this.#events = events;
    this.#desk = new Desk(journal, member, {
      onOutcome: (id, outcome) => this.#answer({ id, ...outcome }),
      onChange: () => this.wake(),
      onFailure: events.onFailure,
    });
  }

  receive(guest: string, requests: readonly Request<Command>[]): void {
    if (this.#isEnded) return;
    const seat = this.#seats.get(guest) ?? { isPolling: false, shown: undefined, answers: [] };
    this.#seats.set(guest, seat);
    for (const request of requests) {
      if (request.type === "poll") {
        request.acknowledged.forEach((id) => this.#desk.acknowledge(id));
        seat.isPolling = true;
        this.wake();
      } else if (request.type === "write") {
        const { type: _, ...submission } = request;
        this.#desk.submit(submission);
      } else {
        const { id } = request;
        this.#execute(request).then((answer) => this.#answer(answer), (error) => this.#answer({ id, failure: failureOf(error) }));
      }
    }
  }

  async #execute(call: Exclude<Call<Command>, { type: "write" }>): Promise<Answer<State>> {
    const { id } = call;
    if (call.type === "read") return { id, state: await this.#member.read() };
    if (call.type === "writeForClient") return { id, state: await this.#member.writeForClient(call.command, call.client) };
    if (call.type === "discard") return { id, isDiscarded: await this.#desk.discard(call.target) };
    await this.#member[call.type]();
    return { id };
  }

  #answer(answer: Answer<State>): void {
    this.#seats.get(guestOf(answer.id))?.answers.push(answer);
    this.wake();
  }

  /** Sends what has changed, after the outcomes that the node has just decided. */
  wake(): void {
    if (this.#isAwake) return;
    this.#isAwake = true;
    Promise.resolve().then(() => this.#flush()).catch(this.#events.onFailure);
  }

  #flush(): void {
    this.#isAwake = false;
    const { state, status, applied } = this.#member;
    const view = { state, status, pending: this.#desk.pending };
    for (const [guest, seat] of this.#seats) {
      if (this.#isEnded || !seat.isPolling) continue;
      const { shown, answers } = seat;
      const changes = Object.entries(view).filter(([part, value]) => value !== shown?.[part as keyof typeof view]);
      if (changes.length === 0 && answers.length === 0) continue;
      this.#seats.set(guest, { isPolling: false, shown: view, answers: [] });
      this.#events.send(guest, { ...Object.fromEntries(changes), applied, answers });
    }
  }

  /** Forgets a guest that has stopped. */
  dismiss(guest: string): void {
    this.#seats.delete(guest);
  }

  /** From now on, the guests hear nothing. They repeat their calls to the next host. */
  end(): void {
    this.#isEnded = true;
  }
}
