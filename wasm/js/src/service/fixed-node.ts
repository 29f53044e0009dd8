import type { ClusterOperation, Backend } from "./backend.js";
import { type ClientWrite, Engine } from "./engine.js";
import { ServiceError } from "./error.js";
import { EventLoop } from "./event-loop.js";
import { callError, invalidCommand } from "./failures.js";
import { type Encoded, MachineState } from "./machine.js";
import type { ServiceOptions, WriteOptions } from "./options.js";
import type { Status } from "./status.js";

/** A node with static membership, from `id` and `firstNodes`. Its requests are kept in memory, and time out. */
export class FixedNode<State, Command> implements Backend<State, Command> {
  readonly #machine: MachineState<State, Command>;
  readonly #loop: EventLoop<State, Command>;
  readonly pending = [];

  private constructor(machine: MachineState<State, Command>, loop: EventLoop<State, Command>) {
    this.#machine = machine;
    this.#loop = loop;
  }

  static async start<State, Command>(
    { id, firstNodes, store, transport, machine }: ServiceOptions<State, Command>,
    publish: () => void,
  ): Promise<FixedNode<State, Command>> {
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
    const loop = new EventLoop(engine, state, store, transport, publish);
    await loop.start();
    return new FixedNode(state, loop);
  }

  get state(): State {
    return this.#machine.state;
  }

  get status(): Status {
    return this.#loop.status;
  }

  write(command: Command, { signal }: WriteOptions): Promise<State> {
    return signal === undefined ? this.writeForClient(command) : needsName("a signal");
  }

  writeForClient(command: Command, client?: ClientWrite): Promise<State> {
    if (this.status.role === "stopped") return this.#loop.request();
    if (this.status.isOutdated) return Promise.reject(callError("outdated"));
    let encoded: Encoded;
    try {
      encoded = this.#machine.encode(command);
    } catch (error) {
      return Promise.reject(invalidCommand(error));
    }
    return this.#loop.request(encoded, client);
  }

  read(): Promise<State> {
    return this.#loop.request();
  }

  discard(): Promise<boolean> {
    return needsName("discard()");
  }

  administer(operation: ClusterOperation): Promise<void> {
    return needsName(`${operation}()`);
  }

  stop(): Promise<void> {
    return this.#loop.stop();
  }
}

function needsName(what: string): Promise<never> {
  return Promise.reject(
    new ServiceError("invalid", `${what} needs a service with \`name\` instead of \`id\` and \`firstNodes\``),
  );
}
