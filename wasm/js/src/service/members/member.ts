import type { Acknowledgement, ClientWrite } from "../engine/engine.js";
import { ServiceError } from "../base/error.js";
import { callError, storeError } from "../machine/failures.js";
import { type ClusterIdentity, newCluster } from "./cluster-identity.js";
import { Supervisor, type MemberOptions } from "./supervisor.js";
import { inspect } from "./bootstrap.js";
import type { Node } from "./node.js";
import { Outbox, type CommandId, type WriteResult, resultIn } from "./outbox.js";
import type { MemberStatus } from "./status.js";
import type { Rows } from "./member-store.js";
import type { Rejections } from "../machine/rejections.js";

export type { MemberOptions, CommandId, WriteResult };

const JOIN_TIMEOUT_MS = 10_000;

/** Resolves when `condition` holds, or after `limitMs`. */
async function until(condition: () => boolean, limitMs: number): Promise<void> {
  const endMs = performance.now() + limitMs;
  while (!condition() && performance.now() < endMs)
    await new Promise((resolve) => {
      setTimeout(resolve, 20);
    });
}

/** A member of a cluster with dynamic membership: one browser, or one server. */
export class Member<State, Command> {
  readonly #supervisor: Supervisor<State, Command>;
  readonly #outbox = new Outbox<State, Command>(() => this.#supervisor.node);
  /** The state and status as of the last run of the node. Defined once the member has started. */
  #published: { readonly state: State; readonly status: MemberStatus; readonly applied: number } | undefined;
  #stopped: Promise<void> | undefined;

  private constructor(options: MemberOptions<State, Command>) {
    const onRun = (): void => {
      if (this.#published !== undefined && this.#refresh()) options.onChange();
    };
    this.#supervisor = new Supervisor(options, {
      onRun,
      onApplied: (writer, machine) => this.#outbox.settle(writer, machine),
    });
  }

  /**
   * Opens the store and starts a member. If the member is the only voter, its state then has every committed command.
   */
  static async start<State, Command>(options: MemberOptions<State, Command>): Promise<Member<State, Command>> {
    const member = new Member(options);
    await member.#supervisor.start();
    member.#refresh();
    return member;
  }

  /** The state with all commands that this member knows to be committed. */
  get state(): State {
    return this.#published!.state;
  }

  /** The status, which stays the same object while nothing changes. */
  get status(): MemberStatus {
    return this.#published!.status;
  }

  /** The applied index. Indexes of different clusters are not comparable. */
  get applied(): number {
    return this.#published!.applied;
  }

  /** Returns the result of a command, if this member has applied or rejected it. */
  resultOf(commandId: CommandId): ReturnType<typeof resultIn<State, Command>> {
    return resultIn(this.#supervisor.node.machine, commandId);
  }

  /** The rejections of a standalone node, which each write stores again. In a cluster, only the log may change them. */
  get localRejections(): Pick<Rejections, "serialsOf" | "forget"> | undefined {
    const { isStandalone, machine } = this.#supervisor.node;
    return isStandalone ? machine.rejections : undefined;
  }

  /** Resolves when a standalone node has stored the state that was waiting for a pause. Other nodes store only commands. */
  storeState(): Promise<void> {
    return this.#supervisor.node.loop.storeState();
  }

  /** Returns the state as bytes, for `MachineState.load` in another tab. */
  save(): Uint8Array<ArrayBuffer> {
    return this.#supervisor.node.machine.save();
  }

  /**
   * Retries a command until it is applied, however long that takes. The commands of a writer are applied exactly once,
   * in the order of their serials, which must be the order of the calls.
   *
   * Rejects only if this member stops, or its application is outdated. The next member can then retry the command.
   */
  write(command: Command, commandId: CommandId): Promise<WriteResult<State>> {
    const unavailable = this.#unavailableError();
    if (unavailable !== undefined) return Promise.reject(unavailable);
    this.#supervisor.node.loop.wake();
    return this.#outbox.add(command, commandId);
  }

  /** Withdraws a command, unless it may have been sent. Returns whether it was withdrawn. */
  withdraw(commandId: CommandId): boolean {
    return this.#outbox.withdraw(commandId);
  }

  /** Proposes a client's command once. The client does the retrying. */
  writeForClient(command: Command, client: ClientWrite): Promise<State> {
    return this.#withNode(({ loop }) => loop.request(loop.encode(command), client));
  }

  /** Called when a client closes. */
  acknowledge(received: Acknowledgement): void {
    this.#supervisor.node.loop.acknowledge(received);
  }

  /** A linearizable read: resolves to a state with every command that was confirmed anywhere before this call. */
  async read(): Promise<State> {
    const state = await this.#withNode(({ loop }) => loop.request()).catch((error: ServiceError) => {
      throw error.code === "timed-out" && error.detail === undefined
        ? callError("timed-out", this.status.problems)
        : error;
    });
    await this.#supervisor.options.fence?.().catch((error: unknown) => {
      this.#supervisor.abort(storeError(error));
      throw storeError(error);
    });
    return state;
  }

  /**
   * Bootstraps a cluster, unless this member has one. A cluster that vanished before it sent any entry does not count.
   */
  create(): Promise<void> {
    return this.#withNode(async ({ view, discovery }) => {
      const isEmpty = view.members.length === 0;
      if (this.#supervisor.store.identity.cluster !== 0 && !(isEmpty && discovery.isLeaderless)) return;
      await this.#bootstrap(async () => newCluster(), isEmpty ? new Map() : undefined);
    });
  }

  /**
   * Recovers from quorum loss: continues as the only voter of a new cluster. Entries that this member lacks are lost.
   */
  recover(): Promise<void> {
    const { store, version } = this.#supervisor;
    return this.#withNode(async ({ hasLeader, ownMember }) => {
      if (hasLeader) throw new ServiceError("invalid", "there is nothing to recover: a majority is there");
      if (ownMember === undefined) {
        throw new ServiceError("invalid", "this device has no complete copy: recover on another one");
      }
      await this.#bootstrap(async () =>
        newCluster({ cluster: store.identity.cluster, ...(await inspect(store.rows, version)).last }),
      );
    });
  }

  async #bootstrap(identity: () => Promise<ClusterIdentity>, rows?: Rows): Promise<void> {
    await this.#supervisor.replaceNode(identity, rows);
    if (this.#supervisor.failure !== undefined) throw this.#supervisor.failure;
  }

  /** Joins another cluster of the same name. The data of this member is deleted as soon as it is admitted there. */
  join(): Promise<void> {
    return this.#withNode(async ({ discovery, loop }) => {
      discovery.setWantsOtherCluster(true);
      await until(() => loop.status.role === "stopped" || discovery.refusal !== undefined, JOIN_TIMEOUT_MS);
      const { refusal } = discovery;
      discovery.setWantsOtherCluster(false);
      await this.#supervisor.replacing;
      if (this.#supervisor.node.loop !== loop) return;
      throw (
        this.#unavailableError() ??
        (refusal === undefined
          ? new ServiceError(
              "timed-out",
              "no other group has admitted this device, so nothing has changed: try again later",
            )
          : new ServiceError("invalid", "the other group does not admit this device: ask a member for an invitation"))
      );
    });
  }

  /** Transfers leadership, waits for the requests in flight, and closes the store. */
  stop(): Promise<void> {
    this.#supervisor.isStopping = true;
    this.#stopped ??= (async () => {
      await this.#supervisor.replacing;
      await this.#supervisor.node.loop.stop();
      await this.#supervisor.close();
    })();
    return this.#stopped;
  }

  /** Stops immediately, without any further write, because another tab has taken over the store. */
  abort(): Promise<void> {
    this.#supervisor.abort();
    return this.stop();
  }

  /** Returns why this member accepts no requests, if it does not. */
  #unavailableError(): ServiceError | undefined {
    const { error, isOutdated, role } = this.status;
    if (error !== undefined)
      return new ServiceError("stopped", `this node has stopped: ${error.message}`, error.cause, error.detail);
    if (this.#supervisor.isStopping || role === "stopped") return new ServiceError("stopped", "this node was stopped");
    return isOutdated === true ? callError("outdated") : undefined;
  }

  /** Runs `call` with the current node, and again with the next node if the first is replaced meanwhile. */
  async #withNode<Result>(call: (node: Node<State, Command>) => Promise<Result>): Promise<Result> {
    const supervisor = this.#supervisor;
    for (;;) {
      while (supervisor.replacing !== undefined) await supervisor.replacing;
      const [{ node }, unavailable] = [supervisor, this.#unavailableError()];
      if (unavailable !== undefined) throw unavailable;
      try {
        return await call(node);
      } catch (error) {
        if (
          (error as ServiceError).code !== "stopped" ||
          (supervisor.replacing === undefined && supervisor.node === node)
        )
          throw error;
      }
    }
  }

  /**
   * Publishes the results of the node's last run, and drives the outbox. Returns whether the state or the status has
   * changed.
   */
  #refresh(): boolean {
    const {
      node: {
        machine: { state, appliedIndex },
      },
      status,
    } = this.#supervisor;
    const before = this.#published;
    this.#published = { state, status, applied: appliedIndex };
    const hasStopped = status.role === "stopped";
    if (hasStopped || status.isOutdated === true) this.#outbox.rejectAll(this.#unavailableError()!);
    else this.#outbox.send();
    if (hasStopped) this.#supervisor.close().catch(() => {}); // `stop` reports it.
    return state !== before?.state || status !== before.status;
  }
}
