/// <reference lib="esnext.disposable" preserve="true" />
import { text } from "../check.js";
import type { Backend } from "./runtime/backend.js";
import type { Acknowledgement, ClientWrite } from "./engine/engine.js";
import { ServiceError } from "./base/error.js";
import { FixedNode } from "./runtime/fixed-node.js";
import { checkNotApplying } from "./machine/machine.js";
import type { MemberStatus } from "./members/status.js";
import {
  type NamedOptions,
  type ServiceOptions,
  type WriteOptions,
  checkOptions,
  checkWriteOptions,
} from "./runtime/options.js";
import type { Pending } from "./base/pending.js";
import type { Status } from "./engine/status.js";
import { deleteState, startGuest } from "./tabs/start.js";

/**
 * A state that all tabs of a browser share, and with a transport also other machines.
 *
 * ```ts
 * import { Service } from "raftbare/service";
 *
 * const counter = await Service.start({
 *   name: "counter",
 *   machine: { initial: 0, apply: (sum, add: number) => sum + add },
 * });
 * console.log(await counter.write(2));
 * ```
 */
export class Service<State, Command, Shown extends Status = Status & Partial<Omit<MemberStatus, keyof Status>>> {
  readonly #backend: Backend<State, Command>;
  readonly #listeners = new Set<(state: State) => void>();
  #published: readonly unknown[];

  private constructor(backend: Backend<State, Command>) {
    this.#backend = backend;
    this.#published = [backend.state, backend.status, backend.pending];
    this.subscribe = this.subscribe.bind(this);
  }

  /** Vue wraps no object with a tag of its own in a proxy, through which private fields would be unreachable. @internal */
  get [Symbol.toStringTag](): string {
    return "Service";
  }

  /**
   * Opens the state with this name. The service then has the newest state that this machine knows to be committed, and
   * discovers other machines in the background.
   *
   * Throws if the options are invalid, if the store cannot be used, or if another tab runs a newer version of the
   * application.
   *
   * If several modules need the service, export the promise, and await it where you use it. WebKit can run the importers
   * of a module before its top-level `await` has finished.
   */
  static start<State, Command, Saved = unknown>(
    options: NamedOptions<State, Command, Saved>,
  ): Promise<Service<State, Command, MemberStatus>>;
  /**
   * Starts one node of a cluster with static membership. The node then has the newest state that it knows to be
   * committed, and connects to its peers in the background.
   *
   * Throws if the options are wrong, or if the store cannot be used, for example because another tab uses it.
   */
  static start<State, Command, Saved = unknown>(
    options: ServiceOptions<State, Command, Saved>,
  ): Promise<Service<State, Command>>;
  static start(options: unknown): Promise<Service<unknown, unknown>> {
    checkNotApplying();
    return Service.#start(options);
  }

  /**
   * Deletes this browser's replica of a state and its pending commands, as at a logout. Its services stop in all tabs,
   * with the detail `deleted`. Other machines keep their replicas. Await this before you leave the page.
   *
   * **Without another member, the state is gone for good.** If this browser is a voter, its cluster loses that vote.
   *
   * It also empties the `indexedDb` stores from which the state was migrated. If an old page has one of them open, the
   * call rejects with the detail `in-use`, and keeps the state: call it again later. In WebKit, the next start in a tab can hang if that tab has
   * navigated before this call has resolved.
   */
  static async delete(name: string): Promise<void> {
    checkNotApplying();
    await deleteState(text(name, "name"));
  }

  static async #start(given: unknown): Promise<Service<unknown, unknown>> {
    const options = checkOptions(given);
    let service: Service<unknown, unknown> | undefined;
    const publish = (): void => {
      if (service !== undefined) service.#publish();
    };
    service = new Service(
      await ("firstNodes" in options ? FixedNode.start(options, publish) : startGuest(options, publish)),
    );
    return service;
  }

  /** The state with all commands that this node knows to be committed. It can be stale: see {@link read}. */
  get state(): State {
    return this.#backend.state;
  }

  /** The role of this node, its cluster, and problems. */
  get status(): Shown {
    return this.#backend.status as Shown;
  }

  /**
   * The commands of all tabs that are stored on this machine and not confirmed yet, the oldest first. They survive a reload.
   *
   * With `firstNodes`, commands are not stored, and the list is empty.
   *
   * A browser's commands are applied in the order in which they were stored. At most 4,096 can wait.
   */
  get pending(): readonly Pending<Command>[] {
    return this.#backend.pending;
  }

  /**
   * Replicates a command to all nodes, whichever is the leader. The command is applied exactly once, or not at all.
   *
   * Resolves to the state after this command. With a `name`, it waits as long as the page runs, and the command is in
   * {@link pending} meanwhile. Rejects with a {@link ServiceError}: its `code` says whether the command can have been applied.
   * If `apply` rejects the command, that error is a `Rejection`. If the tab with the node closes, freezes or is replaced by
   * other code just then, the result can include later commands.
   *
   * The service copies the command, so you can pass reactive data, and change it afterwards.
   */
  write(command: Command): Promise<State>;
  /** Writes a command, and tries to withdraw it when the signal is aborted. */
  write(command: Command, options: WriteOptions): Promise<State>;
  write(command: Command, options?: unknown): Promise<State> {
    checkNotApplying();
    return this.#backend.write(command, checkWriteOptions(options));
  }

  /** @internal */
  writeForClient(command: Command, client: ClientWrite): Promise<State> {
    return this.#backend.writeForClient(command, client);
  }

  /** @internal */
  async acknowledgeForClient(received: Acknowledgement): Promise<void> {
    await this.#backend.acknowledge?.(received);
  }

  /**
   * Withdraws a command of {@link pending}, or removes a command that is `refused` or `unknown`.
   *
   * Resolves to `false` if that is too late: the command has been applied, or may have left this machine.
   *
   * After a reload, the service assumes that each command may have left this machine.
   */
  discard(id: string): Promise<boolean> {
    checkNotApplying();
    return this.#backend.discard(id);
  }

  /** A linearizable read: resolves to a state with every command that was confirmed anywhere before this call. */
  read(): Promise<State> {
    checkNotApplying();
    return this.#backend.read();
  }

  /**
   * Bootstraps a new cluster, unless this machine has one. Call it on one machine only, for example when the user asks
   * for it. Do not call it at every start: a server whose data directory is missing would create a second cluster.
   */
  create(): Promise<void> {
    checkNotApplying();
    return this.#backend.administer("create");
  }

  /**
   * Recovers from a permanent loss of quorum. Warn the user first: confirmed commands that this machine lacks are lost.
   *
   * Rejects while there is a leader, and on a member whose replica is incomplete.
   *
   * This member bootstraps a new cluster from its replica. Other members follow if they have no leader, and no entries
   * that the new cluster lacks.
   */
  recover(): Promise<void> {
    checkNotApplying();
    return this.#backend.administer("recover");
  }

  /**
   * Discards the state of this machine, and joins the other cluster that `status.seesOtherCluster` reports. If that
   * cluster does not admit this member within ten seconds, the call rejects, and nothing changes.
   *
   * The pending commands go to the new cluster. In the condition `last-copy`, a member gives up its copy in this way, and
   * joins its own cluster again.
   */
  join(): Promise<void> {
    checkNotApplying();
    return this.#backend.administer("join");
  }

  /**
   * Lets a node with `firstNodes` take part again after `status.isLastCopy`. Resolves like {@link read}, once a majority
   * is back.
   *
   * First close, for good, all nodes that do not have this problem: a leader among them can overwrite those writes. So
   * this helps only if most nodes have it. Otherwise, migrate to a `name`, and call {@link recover} or {@link join}.
   */
  unseal(): Promise<State> {
    checkNotApplying();
    const advice = "unseal() needs `firstNodes`: with `name`, call recover() or join()";
    return this.#backend.unseal?.() ?? Promise.reject(new ServiceError("invalid", advice));
  }

  /**
   * Calls `listener` now, and after each change of {@link state}, {@link status} or {@link pending}. Returns a function
   * that unsubscribes.
   *
   * Each of them stays the same object while nothing changes. So this is a Svelte store, and in React you can write
   * `useSyncExternalStore(service.subscribe, () => service.state)`.
   */
  subscribe(listener: (state: State) => void): () => void {
    checkNotApplying();
    const own = (state: State): void => listener(state); // The same function can be subscribed twice.
    own(this.state);
    this.#listeners.add(own);
    return () => this.#listeners.delete(own);
  }

  /**
   * Waits briefly for the requests in flight, hands over to other tabs and nodes, and closes the store. You can start
   * again.
   */
  stop(): Promise<void> {
    checkNotApplying();
    return this.#backend.stop();
  }

  /** As {@link stop}: `await using list = await Service.start(options)` awaits it at the end of the block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  #publish(): void {
    const { state, status, pending } = this;
    const shown = [state, status, pending];
    if (shown.every((part, at) => part === this.#published[at])) return;
    this.#published = shown;
    for (const listener of [...this.#listeners]) {
      try {
        listener(state);
      } catch (error) {
        queueMicrotask(() => {
          throw error;
        }); // An ordinary uncaught exception, which stops neither this node nor others.
      }
    }
  }
}
