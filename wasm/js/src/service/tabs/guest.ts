import { ADVICE } from "../machine/application.js";
import type { ClusterOperation, Backend } from "../runtime/backend.js";
import { commandToJson } from "../machine/commands.js";
import type { Acknowledgement, ClientWrite } from "../engine/engine.js";
import { ServiceError } from "../base/error.js";
import { callError, invalidCommand } from "../machine/failures.js";
import { freezeJson } from "../base/json.js";
import type { Machine } from "../machine/machine.js";
import type { MemberStatus } from "../members/status.js";
import type { WriteOptions } from "../runtime/options.js";
import { withGracePeriod } from "../base/grace-period.js";
import { type Pending, type PendingData, withAge } from "../base/pending.js";
import { Calls } from "./calls.js";
import type { Frame, Request, Write } from "./protocol.js";

const CATCHING_UP = "this tab is catching up with the other tabs";
const MAX_BYTES = 1 << 20;

/** The connection from a guest to whichever host runs the node. */
export interface HostLink {
  /** Closes the link, and stops the node if it runs in this tab. */
  end(): Promise<void>;
}

/**
 * The backend of a service with a `name`. It mirrors the view that its host sends, and outlives any number of hosts.
 */
export class Guest<State, Command> implements Backend<State, Command> {
  readonly #machine: Machine<State, Command>;
  readonly #publish: () => void;
  readonly #calls = new Calls<State, Command>();
  readonly #link: HostLink;
  #state!: State;
  #applied = 0;
  /** The last state that a host has sent. It can be older than `#state`, which never goes back. */
  #hostState!: State;
  #status: MemberStatus | undefined;
  /** Replaces a status that is `ready` while this guest may lack changes. */
  #staleStatus: MemberStatus | undefined;
  #pending: readonly Pending<Command>[] = [];
  /**
   * The pending commands of the last frame, as sent and as shown. A host in this tab sends the same objects again, so a
   * new write costs only a comparison for each earlier one.
   */
  #stored: { readonly sent: readonly PendingData<Command>[]; readonly shown: readonly Pending<Command>[] } = {
    sent: [],
    shown: [],
  };
  #stopped: Promise<void> | undefined;
  readonly #start = Promise.withResolvers<void>();
  /** Resolves at the first frame. The state and the status are undefined until then. */
  readonly started = this.#start.promise;

  constructor(machine: Machine<State, Command>, link: (guest: Guest<State, Command>) => HostLink, publish: () => void) {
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
    return this.#staleStatus ?? this.#status!;
  }

  /** The last status that a host has sent. Unlike {@link status}, it keeps its problems while this guest catches up. */
  get hostStatus(): MemberStatus | undefined {
    return this.#status;
  }

  get pending(): readonly Pending<Command>[] {
    return this.#pending;
  }

  /** Whether the start or a call is waiting for the host. */
  get isWaiting(): boolean {
    return this.#status === undefined || !this.#calls.isEmpty;
  }

  /** See {@link Calls.entrust}. */
  entrust(send: ((writes: readonly Write<Command>[]) => void) | undefined): void {
    this.#calls.entrust(send);
  }

  /** See {@link Calls.adopt}. */
  adopt(writes: readonly Write<Command>[]): void {
    this.#calls.adopt(writes);
  }

  /** Switches to a new host; see {@link Calls.connect}. */
  connect(tab: string, send: (requests: readonly Request<Command>[]) => void): void {
    this.#calls.connect(tab, send);
    this.setCurrent(false);
  }

  /** Records whether this guest is known to have its host's view. Each frame makes it current. */
  setCurrent(isCurrent: boolean): void {
    if (this.#status?.condition !== "ready") return;
    if (isCurrent) this.#staleStatus = undefined;
    else this.#staleStatus ??= { ...this.#status, condition: "joining", problems: [CATCHING_UP] };
    this.#publish();
  }

  receive({ state = this.#hostState, status = this.#status!, pending, applied, answers }: Frame<State, Command>): void {
    if (this.#status?.role === "stopped") return;
    // A new host starts from its stored commit index, which can be behind what the previous host has shown.
    if (applied >= this.#applied || status.id !== this.#status?.id || status.cluster !== this.#status.cluster) {
      this.#applied = applied;
      this.#state = state;
    }
    this.#hostState = state;
    this.#status = status;
    this.#staleStatus = undefined;
    const stored = pending && this.#onStored(pending);
    const acknowledged = new Set(this.#calls.settle(answers));
    if (stored !== undefined && stored.length + this.#pending.length > 0) {
      const isKnownRefusal = ({ id, status }: Pending<Command>): boolean =>
        status === "refused" && acknowledged.has(id);
      this.#pending = acknowledged.size === 0 ? stored : stored.filter((command) => !isKnownRefusal(command));
    }
    if (status.isOutdated) this.#calls.rejectAll(() => callError("outdated"));
    this.#start.resolve();
    this.#publish();
  }

  /** Returns the pending commands of a frame as the service shows them. */
  #onStored(sent: readonly PendingData<Command>[]): readonly Pending<Command>[] {
    const last = this.#stored;
    let unchanged = 0;
    while (unchanged < sent.length && sent[unchanged] === last.sent[unchanged]) unchanged += 1;
    const changed = sent.slice(unchanged);
    this.#calls.markStored(changed);
    this.#stored = { sent, shown: last.shown.slice(0, unchanged).concat(changed.map(withAge)) };
    return this.#stored.shown;
  }

  async write(command: Command, { signal }: WriteOptions): Promise<State> {
    this.#checkRunning();
    const written = { command: jsonCopy(command), writtenAt: Date.now(), version: this.#machine.version ?? 1 };
    if (signal?.aborted)
      throw new ServiceError("busy", "the change was not sent: its signal is aborted", undefined, "discarded");
    const { id, result } = this.#calls.begin({ type: "write", ...written, wasStored: false });
    const abort = (): void => {
      this.discard(id).then(
        (isDiscarded) => this.#calls.reject(id, abortError(isDiscarded)),
        () => {},
      );
    };
    signal?.addEventListener("abort", abort);
    try {
      return (await result).state!;
    } finally {
      signal?.removeEventListener("abort", abort);
    }
  }

  async writeForClient(command: Command, client: ClientWrite): Promise<State> {
    this.#checkRunning();
    return (await this.#calls.begin({ type: "writeForClient", command: jsonCopy(command), client }).result).state!;
  }

  async acknowledge(received: Acknowledgement): Promise<void> {
    this.#checkRunning();
    await this.#calls.begin({ type: "acknowledge", received }).result;
  }

  async read(): Promise<State> {
    this.#checkRunning();
    return (await this.#calls.begin({ type: "read" }).result).state!;
  }

  async discard(target: string): Promise<boolean> {
    this.#checkRunning();
    return (await this.#calls.begin({ type: "discard", target }).result).isDiscarded!;
  }

  async administer(type: ClusterOperation): Promise<void> {
    this.#checkRunning();
    await this.#calls.begin({ type }).result;
  }

  #checkRunning(): void {
    if (this.#stopped !== undefined) throw this.#stoppedError(false);
    if (this.status.isOutdated) throw callError("outdated");
  }

  stop(): Promise<void> {
    this.#stopped ??= withGracePeriod(this.#calls.allSettled()).then(() => this.#close());
    return this.#stopped;
  }

  /** Stops because of an error. */
  fail(error: ServiceError): void {
    if (this.#status?.role === "stopped") return;
    if (error.detail === "deleted") [this.#state, this.#pending] = [this.#machine.initial, []];
    // A page that only shows the state would not notice.
    else if (this.#status !== undefined) console.error(error);
    const closed = this.#close(error).catch(() => {}); // The first error is the one to report.
    this.#stopped ??= closed;
    void closed.then(() => this.#start.reject(error));
  }

  #close(error?: ServiceError): Promise<void> {
    const last = this.#status;
    if (last !== undefined && last.role !== "stopped") {
      const isOutdated = last.isOutdated === true || error?.detail === "outdated";
      const [problems, version] = [error === undefined ? [] : [error.message], isOutdated ? undefined : last.version];
      this.#staleStatus = undefined;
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
function jsonCopy<Command>(command: Command): Command {
  let text: string;
  try {
    text = commandToJson(command);
  } catch (error) {
    throw invalidCommand(error);
  }
  if (new TextEncoder().encode(text).length > MAX_BYTES) throw callError("too-long");
  return freezeJson(JSON.parse(text) as Command, "the command", ADVICE);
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
