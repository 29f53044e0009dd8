import { Engine } from "./engine.js";
import { ServiceError, reason } from "./error.js";
import { EventLoop } from "./event-loop.js";
import { callError } from "./failures.js";
import { MachineState, checkNotApplying } from "./machine.js";
import { type ServiceOptions, checkOptions } from "./options.js";
import type { Status } from "./status.js";

/**
 * A node of a cluster that shares a state.
 *
 * ```ts
 * import { Service, broadcastChannel, indexedDb } from "raftbare/service";
 *
 * const counter = await Service.start({
 *   id: 1, // 2 and 3 in two other tabs
 *   firstNodes: [1, 2, 3],
 *   store: indexedDb("counter-1"),
 *   transport: broadcastChannel("counter"),
 *   machine: { initial: 0, apply: (sum, add: number) => sum + add },
 * });
 * console.log(await counter.write(2));
 * ```
 */
export class Service<State, Command> {
  readonly #machine: MachineState<State, Command>;
  readonly #loop: EventLoop<State, Command>;
  readonly #listeners = new Set<(state: State) => void>();
  #seen: readonly [State, Status];

  private constructor(engine: Engine, machine: MachineState<State, Command>, options: ServiceOptions<State, Command>) {
    this.#machine = machine;
    this.#loop = new EventLoop(engine, machine, options.store, options.transport, () => this.#publish());
    this.#seen = [machine.state, this.#loop.status];
  }

  /**
   * Starts a node. It has then the newest state that it knows to be committed. It finds the others in the background.
   *
   * Throws if the options are wrong, or if the store cannot be used, for example because another tab uses it.
   */
  static start<State, Command, Saved = unknown>(
    options: ServiceOptions<State, Command, Saved>,
  ): Promise<Service<State, Command>> {
    checkNotApplying();
    return Service.#start(options as unknown as ServiceOptions<State, Command>);
  }

  static async #start<State, Command>(options: ServiceOptions<State, Command>): Promise<Service<State, Command>> {
    checkOptions(options);
    const { id, firstNodes, store, machine } = options;
    const state = new MachineState(machine);
    const rows = await store.open();
    let engine;
    try {
      engine = await Engine.start(id, firstNodes, rows, machine.needsVersion === undefined ? 0 : state.versions.own);
      // The others will know this node by the identity of its store.
      const identity = engine.unsaved();
      if (identity.size > 0) await store.write(identity);
    } catch (error) {
      await store.close();
      throw error;
    }
    const service = new Service(engine, state, options);
    await service.#loop.start();
    return service;
  }

  /** The state with all commands that this node knows to be committed. It can be a little old: see {@link read}. */
  get state(): State {
    return this.#machine.state;
  }

  /** The role of this node, its cluster, and problems. */
  get status(): Status {
    return this.#loop.status;
  }

  /**
   * Sends a command to all nodes, whichever of them leads. It is applied exactly once, or not at all.
   *
   * Resolves to the state after this command. Rejects with a {@link ServiceError}: its `code` says whether the command can
   * have been applied.
   */
  write(command: Command): Promise<State> {
    checkNotApplying();
    if (this.status.role === "stopped") return this.#loop.request();
    if (this.status.isOutdated) return Promise.reject(callError("outdated"));
    let encoded;
    try {
      encoded = this.#machine.encode(command);
    } catch (error) {
      return Promise.reject(new ServiceError("invalid", `the command was not sent: ${reason(error)}`, error));
    }
    return this.#loop.request(encoded);
  }

  /** Resolves to a state that has all commands that were confirmed anywhere before this call. */
  read(): Promise<State> {
    checkNotApplying();
    return this.#loop.request();
  }

  /**
   * Calls `listener` now, and after each change of {@link state} or {@link status}. Returns a function that ends this.
   *
   * `state` stays the same object while nothing changes. So this is a Svelte store, and in React you can write
   * `useSyncExternalStore((listener) => service.subscribe(listener), () => service.state)`.
   */
  subscribe(listener: (state: State) => void): () => void {
    checkNotApplying();
    const own = (state: State): void => listener(state); // The same function can be subscribed twice.
    own(this.state);
    this.#listeners.add(own);
    return () => this.#listeners.delete(own);
  }

  /** Hands over to the other nodes, waits for the calls under way, and closes the store. This node can be started again. */
  stop(): Promise<void> {
    checkNotApplying();
    return this.#loop.stop();
  }

  #publish(): void {
    const { state, status } = this;
    if (this.#seen[0] === state && this.#seen[1] === status) return;
    this.#seen = [state, status];
    for (const listener of [...this.#listeners]) {
      try {
        listener(state);
      } catch (error) {
        queueMicrotask(() => { throw error; }); // An ordinary uncaught exception, which stops neither this node nor others.
      }
    }
  }
}
