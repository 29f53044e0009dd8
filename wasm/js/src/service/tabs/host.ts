import { failureOf } from "../base/error.js";
import type { Member } from "../members/member.js";
import { CommandQueue, type Epochs } from "../members/command-queue.js";
import type { Journal } from "../members/journal.js";
import { Handover } from "./handover.js";
import {
  type CallResult,
  type Call,
  type Frame,
  type Request,
  type ServiceView,
  type Write,
  guestOf,
} from "./protocol.js";

const PARTS = ["state", "status", "pending"] as const;

/**
 * What the host knows about a guest. The entry of a closed tab is never removed, so it must not retain an old state.
 */
interface GuestState<State> {
  isPolling: boolean;
  /** The revision of the last frame that the guest was sent. */
  revision: number;
  answers: CallResult<State>[];
}

export interface HostEvents<State, Command> {
  send(guest: string, frame: Frame<State, Command>): void;
  /** The store has failed, or a state cannot be sent. */
  onFailure(error: unknown): void;
}

/** What a host knows of the tabs that share its store. */
export interface Sharing {
  readonly epochs: Epochs;
  /** Returns whether a guest is known to be open. */
  isOpen(guest: string): boolean;
  /** Returns whether a guest will take the node to apply its own writes. */
  hostsOwnWrites(guest: string): boolean;
}

/** Serves the guests of a node: executes their calls, and sends them the changes. */
export class Host<State, Command> {
  readonly #member: Member<State, Command>;
  readonly #journal: Journal<Command>;
  readonly #queue: CommandQueue<State, Command>;
  readonly #events: HostEvents<State, Command>;
  readonly #guests = new Map<string, GuestState<State>>();
  /** The unacknowledged calls that must not run again if their guest resends them, by ID. */
  readonly #operations = new Map<string, Promise<CallResult<State>>>();
  /** The IDs of the writes whose answers are in no frame yet. */
  readonly #unansweredWrites = new Set<string>();
  /** The answers to the commands of earlier hosts, until their guests have connected and ask again. */
  readonly #earlyAnswers = new Map<string, CallResult<State>>();
  readonly #handover = new Handover(() => this.wake());
  #view: ServiceView<State, Command> | undefined;
  #revision = 0;
  /** The revision in which each part of the view has last changed. */
  readonly #changed = { state: 0, status: 0, pending: 0 };
  #isFlushQueued = false;
  #isEnded = false;

  constructor(
    member: Member<State, Command>,
    journal: Journal<Command>,
    events: HostEvents<State, Command>,
    sharing?: Sharing,
  ) {
    this.#member = member;
    this.#journal = journal;
    this.#events = events;
    for (const { id, status, heldIn } of journal.entries.values()) {
      if (status === "waiting" && heldIn !== undefined && sharing?.isOpen(guestOf(id))) this.#unansweredWrites.add(id);
    }
    this.#queue = new CommandQueue(
      journal,
      member,
      {
        admit: (id, begin) => {
          if (sharing?.hostsOwnWrites(guestOf(id))) this.#handover.claim(guestOf(id));
          return this.#handover.admit(id, begin);
        },
        onOutcome: (id, outcome) => this.#respond({ id, ...outcome }),
        onChange: () => this.wake(),
        onFailure: events.onFailure,
      },
      sharing?.epochs,
    );
  }

  receive(guest: string, requests: readonly Request<Command>[]): void {
    if (this.#isEnded) return;
    const guestState = this.#guests.get(guest) ?? { isPolling: false, revision: 0, answers: [] };
    this.#guests.set(guest, guestState);
    for (const request of requests) {
      if (request.type === "poll") {
        for (const id of request.acknowledged) {
          this.#operations.delete(id);
          this.#queue.acknowledge(id);
        }
        guestState.isPolling = true;
        this.wake();
      } else if (request.type === "write") {
        this.#submit(guest, request);
      } else if (request.type === "read" || (request.type === "discard" && this.#queue.isHeld(request.target))) {
        this.#begin(request);
      } else {
        this.#handover.admit(request.id, () => this.#begin(request));
      }
    }
  }

  #submit(sender: string, { type: _, ...submission }: Write<Command>): void {
    const { id } = submission;
    const early = this.#earlyAnswers.get(id);
    this.#earlyAnswers.delete(id);
    if (guestOf(id) === sender) this.#unansweredWrites.add(id);
    if (early === undefined) this.#queue.submit(submission);
    else this.#respond(early);
  }

  #begin(call: Exclude<Call<Command>, { type: "write" }>): void {
    const { id } = call;
    const operation = this.#operations.get(id) ?? this.#execute(call);
    if (call.type !== "read") this.#operations.set(id, operation);
    operation.then(
      (result) => this.#respond(result),
      (error) => this.#respond({ id, failure: failureOf(error) }),
    );
  }

  /**
   * Applies no further writes. Calls `onDrained` when those are stored, and the writes in progress are answered or cannot
   * be committed for now. A standalone node also stores its state, or the successor would replay commands with its own code.
   */
  handOver(successor: string, onDrained: () => void): void {
    this.#handover.request(successor, () => {
      Promise.all([this.#journal.save(), this.#member.storeState()]).then(onDrained, this.#events.onFailure);
    });
    this.wake();
  }

  async #execute(call: Exclude<Call<Command>, { type: "write" }>): Promise<CallResult<State>> {
    const { id } = call;
    if (call.type === "read") return { id, state: await this.#member.read() };
    if (call.type === "writeForClient")
      return { id, state: await this.#member.writeForClient(call.command, call.client) };
    if (call.type === "discard") return { id, isDiscarded: await this.#queue.discard(call.target) };
    if (call.type === "acknowledge") this.#member.acknowledge(call.received);
    else await this.#member[call.type]();
    return { id };
  }

  #respond(result: CallResult<State>): void {
    const guest = this.#guests.get(guestOf(result.id));
    if (guest !== undefined) guest.answers.push(result);
    else if (this.#unansweredWrites.has(result.id)) this.#earlyAnswers.set(result.id, result);
    this.wake();
  }

  /**
   * Schedules frames with what has changed. The delay lets them include the outcomes that the node has just decided.
   */
  wake(): void {
    if (this.#isFlushQueued) return;
    this.#isFlushQueued = true;
    Promise.resolve()
      .then(() => this.#flush())
      .catch(this.#events.onFailure);
  }

  #flush(): void {
    this.#isFlushQueued = false;
    const { state, status, applied } = this.#member;
    const view = { state, status, pending: this.#queue.pending };
    this.#revision += 1;
    for (const part of PARTS) {
      if (view[part] !== this.#view?.[part]) this.#changed[part] = this.#revision;
    }
    this.#view = view;
    for (const [guest, { isPolling, revision, answers }] of this.#guests) {
      if (this.#isEnded || !isPolling) continue;
      const changes = PARTS.filter((part) => this.#changed[part] > revision).map((part) => [part, view[part]]);
      if (changes.length === 0 && answers.length === 0) continue;
      this.#guests.set(guest, { isPolling: false, revision: this.#revision, answers: [] });
      this.#events.send(guest, { ...Object.fromEntries(changes), applied, answers });
      for (const { id } of answers) this.#unansweredWrites.delete(id);
    }
    const canCommit = status.condition === "ready" || status.condition === "joining";
    this.#handover.proceed(canCommit ? this.#unansweredWrites : []);
  }

  /** Forgets a guest that has stopped. */
  removeGuest(guest: string): void {
    this.#guests.delete(guest);
    this.#forgetWrites(guest);
  }

  /** Stops waiting for a guest that has left or will not take the node, and applies its writes. */
  stopWaitingFor(guest: string): void {
    this.#forgetWrites(guest);
    this.#handover.withdraw(guest);
    this.wake();
  }

  #forgetWrites(guest: string): void {
    for (const id of this.#unansweredWrites) if (guestOf(id) === guest) this.#unansweredWrites.delete(id);
  }

  /** Stops sending frames. The guests resend their calls to the next host. */
  end(): void {
    this.#isEnded = true;
    this.#handover.end();
  }
}
