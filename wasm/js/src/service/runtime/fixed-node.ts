import type { ClusterOperation, Backend } from "./backend.js";
import { type ClientWrite, Engine } from "../engine/engine.js";
import { ServiceError } from "../base/error.js";
import { EventLoop } from "./event-loop.js";
import { callError, storeError } from "../machine/failures.js";
import { type Encoded, MachineState } from "../machine/machine.js";
import type { ServiceOptions, WriteOptions } from "./options.js";
import { onPageCache } from "../base/page-lifecycle.js";
import { writeSparingRecord } from "../storage/record.js";
import type { Status } from "../engine/status.js";
import type { Store } from "../base/store.js";

/** A node with static membership, from `id` and `firstNodes`. Its requests are kept in memory, and time out. */
export class FixedNode<State, Command> implements Backend<State, Command> {
  readonly #options: ServiceOptions<State, Command>;
  readonly #publish: () => void;
  #machine!: MachineState<State, Command>;
  #loop!: EventLoop<State, Command>;
  /** Replaces the loop's status from when the page enters the back-forward cache until the node has restarted. */
  #suspended: Status | undefined;
  /** The end of the queue of suspensions and restarts. */
  #lifecycle = Promise.resolve();
  readonly #stopped = new AbortController();
  readonly pending = [];

  private constructor(options: ServiceOptions<State, Command>, publish: () => void) {
    this.#options = options;
    this.#publish = publish;
  }

  static async start<State, Command>(
    options: ServiceOptions<State, Command>,
    publish: () => void,
  ): Promise<FixedNode<State, Command>> {
    const node = new FixedNode(options, publish);
    await node.#open();
    if (options.store.hasWebLock) {
      node.#on("pagehide", () => node.#suspend());
      node.#on("pageshow", () => node.#resume());
    }
    return node;
  }

  #on(type: "pagehide" | "pageshow", step: () => Promise<void>): void {
    const enqueue = (): void => {
      this.#lifecycle = this.#lifecycle.then(() => (this.status.role === "stopped" ? undefined : step()));
    };
    onPageCache(type, enqueue, this.#stopped.signal);
  }

  /** Releases the store, whose lock would block the next page. */
  #suspend(): Promise<void> {
    this.#suspended = { ...this.status, role: "follower", leader: undefined, problems: ["this node restarts"] };
    // With an error, the loop starts no last write, for which a cached page would have no time.
    return this.#loop.end(new ServiceError("stopped", "the page was left"));
  }

  /** Restarts from the store, which another page may have changed. */
  async #resume(): Promise<void> {
    if (this.#suspended === undefined) return;
    try {
      await this.#open();
      this.#suspended = undefined;
    } catch (cause) {
      const error = storeError(cause);
      console.error(error);
      this.#suspended = {
        ...this.#loop.status,
        error,
        problems: [error.message],
        isOutdated: error.detail === "outdated",
      };
    }
    this.#publish();
  }

  /** Runs `call` after any restart. */
  #whenResumed(call: () => Promise<State>): Promise<State> {
    if (this.#suspended === undefined) return call();
    return this.#lifecycle.then(() => (this.#suspended?.error ? Promise.reject(this.#suspended.error) : call()));
  }

  async #open(): Promise<void> {
    const { id, firstNodes, store, transport, machine } = this.#options;
    const state = new MachineState(machine);
    const rows = await store.open();
    let engine: Engine;
    try {
      engine = await Engine.start(id, firstNodes, rows, machine.needsVersion === undefined ? 0 : state.versions.own);
      // The store ID must be durable before any peer sees it.
      const identity = engine.unsaved();
      if (identity.size > 0) await store.write(identity);
    } catch (error) {
      await store.close();
      throw error;
    }
    const sparing: Store = {
      open: () => store.open(),
      write: (changes) => writeSparingRecord(store, changes),
      close: () => store.close(),
    };
    const loop = new EventLoop(engine, state, sparing, rows, transport, this.#publish);
    await loop.start();
    [this.#machine, this.#loop] = [state, loop];
  }

  get state(): State {
    return this.#machine.state;
  }

  get status(): Status {
    return this.#suspended ?? this.#loop.status;
  }

  write(command: Command, { signal }: WriteOptions): Promise<State> {
    return signal === undefined ? this.writeForClient(command) : needsName("a signal");
  }

  writeForClient(command: Command, client?: ClientWrite): Promise<State> {
    if (this.status.role === "stopped") return this.read();
    if (this.status.isOutdated) return Promise.reject(callError("outdated"));
    let encoded: Encoded;
    try {
      encoded = this.#loop.encode(command);
    } catch (error) {
      return Promise.reject(error as ServiceError);
    }
    return this.#whenResumed(() => this.#loop.request(encoded, client));
  }

  read(): Promise<State> {
    return this.#whenResumed(() => this.#loop.request());
  }

  discard(): Promise<boolean> {
    return needsName("discard()");
  }

  administer(operation: ClusterOperation): Promise<void> {
    return needsName(`${operation}()`);
  }

  unseal(): Promise<State> {
    return this.#whenResumed(() => {
      this.#loop.unseal();
      return this.#loop.request();
    });
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    if (this.#suspended !== undefined) await this.#lifecycle;
    if (this.#suspended?.error === undefined) this.#suspended = undefined;
    return this.#loop.stop();
  }
}

function needsName(what: string): Promise<never> {
  return Promise.reject(
    new ServiceError("invalid", `${what} needs a service with \`name\` instead of \`id\` and \`firstNodes\``),
  );
}
