import { failureOf } from "../error.js";
import type { Member } from "../member.js";
import { Desk } from "../pending/command-queue.js";
import type { Journal } from "../pending/journal.js";
import { type Answer, type Call, type Frame, type Request, type View, guestOf } from "./protocol.js";

const PARTS = ["state", "status", "pending"] as const;

/** A guest, as the host knows it. The seat of a closed tab stays, so it must not keep an old state. */
interface Seat<State> {
  isPolling: boolean;
  /** The revision of its last frame. */
  revision: number;
  answers: Answer<State>[];
}

export interface HostEvents<State, Command> {
  send(guest: string, frame: Frame<State, Command>): void;
  /** The store has failed, or a state cannot be sent. */
  onFailure(error: unknown): void;
}

/** Serves the guests of a node: executes their calls, and sends them the changes. */
export class Host<State, Command> {
  readonly #member: Member<State, Command>;
  readonly #desk: Desk<State, Command>;
  readonly #events: HostEvents<State, Command>;
  readonly #seats = new Map<string, Seat<State>>();
  #view: View<State, Command> | undefined;
  #revision = 0;
  /** The revision in which each part of the view has last changed. */
  readonly #changed = { state: 0, status: 0, pending: 0 };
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
    const seat = this.#seats.get(guest) ?? { isPolling: false, revision: 0, answers: [] };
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
        this.#execute(request).then(
          (answer) => this.#answer(answer),
          (error) => this.#answer({ id, failure: failureOf(error) }),
        );
      }
    }
  }

  async #execute(call: Exclude<Call<Command>, { type: "write" }>): Promise<Answer<State>> {
    const { id } = call;
    if (call.type === "read") return { id, state: await this.#member.read() };
    if (call.type === "writeForClient")
      return { id, state: await this.#member.writeForClient(call.command, call.client) };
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
    Promise.resolve()
      .then(() => this.#flush())
      .catch(this.#events.onFailure);
  }

  #flush(): void {
    this.#isAwake = false;
    const { state, status, applied } = this.#member;
    const view = { state, status, pending: this.#desk.pending };
    this.#revision += 1;
    for (const part of PARTS) {
      if (view[part] !== this.#view?.[part]) this.#changed[part] = this.#revision;
    }
    this.#view = view;
    for (const [guest, { isPolling, revision, answers }] of this.#seats) {
      if (this.#isEnded || !isPolling) continue;
      const changes = PARTS.filter((part) => this.#changed[part] > revision).map((part) => [part, view[part]]);
      if (changes.length === 0 && answers.length === 0) continue;
      this.#seats.set(guest, { isPolling: false, revision: this.#revision, answers: [] });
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
