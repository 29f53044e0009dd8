import type { Act, Backend } from "../backend.js";
import type { ClientWrite } from "../engine.js";
import { ServiceError } from "../error.js";
import { callError, unsendable } from "../failures.js";
import { plain } from "../json.js";
import type { Machine } from "../machine.js";
import type { MemberStatus } from "../members/status.js";
import type { WriteOptions } from "../options.js";
import { briefly } from "../grace-period.js";
import { type Pending, withAge } from "../pending/pending.js";
import { Calls } from "./calls.js";
import type { Frame, Request } from "./protocol.js";

const ADVICE = "use plain objects, arrays, strings, numbers and booleans";
const MOST_BYTES = 1 << 20;

/** The way from a guest to its hosts. */
export interface Link {
  /** Ends the link, and the node if it runs here. */
  end(): Promise<void>;
}

/** A service with a name. It shows what its host sends, and outlives any number of hosts. */
export class Guest<State, Command> implements Backend<State, Command> {
  readonly #machine: Machine<State, Command>;
  readonly #publish: () => void;
  readonly #calls = new Calls<State, Command>();
  readonly #link: Link;
  #state!: State;
  #applied = 0;
  #stateOfHost!: State;
  #status: MemberStatus | undefined;
  #pending: readonly Pending<Command>[] = [];
  #stopped: Promise<void> | undefined;
  #start!: { resolve(): void; reject(error: unknown): void };
  /** Resolves with the first frame. Only then there is a state and a status. */
  readonly started = new Promise<void>((resolve, reject) => {
    this.#start = { resolve, reject };
  });

  constructor(machine: Machine<State, Command>, link: (guest: Guest<State, Command>) => Link, publish: () => void) {
    this.#machine = machine;
    this.#publish = publish;
    this.#link = link(this);
  }

  get id(): string {
    return this.#calls.guest;
  }

  get state(): State {
    return this.#state;
  }

  get status(): MemberStatus {
    return this.#status!;
  }

  get pending(): readonly Pending<Command>[] {
    return this.#pending;
  }

  /** Whether somebody waits for the host. */
  get isWaiting(): boolean {
    return this.#status === undefined || !this.#calls.isEmpty;
  }

  /** Turns to a new host, which runs in the tab of the guest `tab`. */
  connect(tab: string, send: (requests: readonly Request<Command>[]) => void): void {
    this.#calls.connect(tab, send);
  }

  receive({ state = this.#stateOfHost, status = this.status, pending, applied, answers }: Frame<State, Command>): void {
    if (this.#status?.role === "stopped") return;
    // A new host begins with what its store knows to be committed, which can be less than the last one has shown.
    if (applied >= this.#applied || status.id !== this.#status?.id || status.cluster !== this.#status.cluster) {
      this.#applied = applied;
      this.#state = state;
    }
    this.#stateOfHost = state;
    this.#status = status;
    if (pending !== undefined) this.#calls.noteStored(pending);
    const acknowledged = this.#calls.settle(answers);
    if (pending !== undefined) {
      const shown = pending.filter((it) => it.status !== "refused" || !acknowledged.includes(it.id));
      if (shown.length + this.#pending.length > 0) this.#pending = shown.map(withAge);
    }
    if (status.isOutdated) this.#calls.rejectAll(() => callError("outdated"));
    this.#start.resolve();
    this.#publish();
  }

  async write(command: Command, { signal }: WriteOptions): Promise<State> {
    this.#checkRunning();
    const written = { command: copyOf(command), writtenAt: Date.now(), version: this.#machine.version ?? 1 };
    if (signal?.aborted)
      throw new ServiceError("busy", "the change was not sent: its signal is aborted", undefined, "discarded");
    const { id, answer } = this.#calls.begin({ type: "write", ...written, wasStored: false });
    const abort = (): void => {
      this.discard(id).then(
        (isDiscarded) => this.#calls.reject(id, abortError(isDiscarded)),
        () => {},
      );
    };
    signal?.addEventListener("abort", abort);
    try {
      return (await answer).state!;
    } finally {
      signal?.removeEventListener("abort", abort);
    }
  }

  async writeForClient(command: Command, client: ClientWrite): Promise<State> {
    this.#checkRunning();
    return (await this.#calls.begin({ type: "writeForClient", command: copyOf(command), client }).answer).state!;
  }

  async read(): Promise<State> {
    this.#checkRunning();
    return (await this.#calls.begin({ type: "read" }).answer).state!;
  }

  async discard(target: string): Promise<boolean> {
    this.#checkRunning();
    return (await this.#calls.begin({ type: "discard", target }).answer).isDiscarded!;
  }

  async act(type: Act): Promise<void> {
    this.#checkRunning();
    await this.#calls.begin({ type }).answer;
  }

  #checkRunning(): void {
    if (this.#stopped !== undefined) throw this.#stoppedError(false);
    if (this.status.isOutdated) throw callError("outdated");
  }

  stop(): Promise<void> {
    this.#stopped ??= briefly(this.#calls.answered()).then(() => this.#close());
    return this.#stopped;
  }

  /** Stops because of an error. */
  fail(error: ServiceError): void {
    if (this.#status?.role === "stopped") return;
    // A page that only shows the state would not notice.
    if (this.#status !== undefined) console.error(error);
    const closed = this.#close(error).catch(() => {}); // The first error is the one to report.
    this.#stopped ??= closed;
    void closed.then(() => this.#start.reject(error));
  }

  #close(error?: ServiceError): Promise<void> {
    const last = this.#status;
    if (last !== undefined && last.role !== "stopped") {
      const isOutdated = last.isOutdated === true || error?.detail === "outdated";
      const [problems, version] = [error === undefined ? [] : [error.message], isOutdated ? undefined : last.version];
      this.#status = {
        ...last,
        role: "stopped",
        condition: "stopped",
        leader: undefined,
        problems,
        error,
        version,
        isOutdated,
      };
      this.#calls.rejectAll((isStored) => this.#stoppedError(isStored));
      this.#publish();
    }
    return this.#link.end();
  }

  #stoppedError(isStored: boolean): ServiceError {
    const { error } = this.status;
    if (error !== undefined) return new ServiceError("stopped", error.message, error.cause, error.detail);
    if (!isStored) return new ServiceError("stopped", "this node was stopped");
    return new ServiceError(
      "stopped",
      "this node was stopped. The change is stored, and is sent later",
      undefined,
      "pending",
    );
  }
}

/** Returns a command as all nodes will read it. */
function copyOf<Command>(command: Command): Command {
  let text: string;
  try {
    text = JSON.stringify(plain(command, "the command", ADVICE));
  } catch (error) {
    throw unsendable(error);
  }
  if (new TextEncoder().encode(text).length > MOST_BYTES) throw callError("too-long");
  return JSON.parse(text) as Command;
}

function abortError(isDiscarded: boolean): ServiceError {
  return isDiscarded
    ? new ServiceError("busy", "the change was taken back, and will not be applied", undefined, "discarded")
    : new ServiceError(
        "timed-out",
        "the change can no longer be taken back: it stays pending, and is applied once",
        undefined,
        "pending",
      );
}
