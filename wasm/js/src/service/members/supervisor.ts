import { ServiceError } from "../error.js";
import { storeError } from "../failures.js";
import { type Machine, MachineState } from "../machine.js";
import type { Store } from "../store.js";
import type { Transport } from "../transport.js";
import { type Belonging, draw } from "./cluster-identity.js";
import { Fence } from "./fence.js";
import { prepare } from "./bootstrap.js";
import { Link } from "./link.js";
import { type Home, Node } from "./node.js";
import type { Joining } from "./options.js";
import type { MemberStatus } from "./status.js";
import { type Rows, Shelf } from "./member-store.js";

/** The options of a member. They must have been checked. */
export interface MemberOptions<State, Command> extends Joining {
  /** Members with other names do not hear each other. */
  readonly name: string;
  readonly machine: Machine<State, Command>;
  readonly store: Store;
  /** Without one, the cluster begins at once. */
  readonly transport?: Transport | undefined;
  /** Stores of nodes with `id` and `firstNodes`. If `store` is empty, it gets a copy of the newest. None is changed. */
  readonly formerStores?: readonly Store[] | undefined;
  /** Rejects if another tab has taken the store. It is asked after each pause and for each read, and can stop the member. */
  readonly fence?: (() => Promise<void>) | undefined;
  /** Is called after each change of the state or the status, once the member has started. */
  readonly onChange: () => void;
}

/** The events that a host reports to its member. */
export interface Events<State, Command> {
  /** The present node has run. */
  ran(): void;
  /** A state has got a command of this writer. */
  applied(writer: number, machine: MachineState<State, Command>): void;
}

/**
 * Runs the nodes of a member, one at a time. To begin a cluster, to recover one, or to join one, it changes the store in one
 * step, and starts a new node from that. So a crash leaves the old node or the new one.
 */
export class Host<State, Command> implements Home {
  readonly #events: Events<State, Command>;
  #node: Node<State, Command> | undefined;
  #closed: Promise<void> | undefined;
  readonly options: MemberOptions<State, Command>;
  readonly version: number;
  readonly shelf: Shelf;
  readonly link: Link;
  readonly fence: Fence;
  /** Set while one node takes the place of another one. It never rejects. */
  change: Promise<void> | undefined;
  /** Why no node has followed the last one. */
  failure: ServiceError | undefined;
  /** No further node may start. */
  isEnding = false;

  constructor(options: MemberOptions<State, Command>, events: Events<State, Command>) {
    const { name, transport, machine, store, fence } = options;
    const wake = (): void => this.#node?.loop.wake();
    this.#events = events;
    this.options = options;
    this.version = machine.needsVersion === undefined ? 0 : (machine.version ?? 1);
    this.shelf = new Shelf(store);
    this.link = new Link(name, transport, wake);
    this.fence = new Fence(fence, wake, (error) => this.abort(storeError(error)));
  }

  /** The present node, or the last one. There is one after {@link start}. */
  get node(): Node<State, Command> {
    return this.#node!;
  }

  get status(): MemberStatus {
    const {
      node: { status },
      failure: error,
    } = this;
    return error === undefined ? status : { ...status, error, problems: [error.message] };
  }

  async start(): Promise<void> {
    const rows = await this.options.store.open();
    try {
      this.shelf.load(rows);
      await prepare(this.shelf, this.options.formerStores ?? [], this.link.hasTransport, this.version);
      this.link.open();
      this.change = this.#startNode(draw());
      await this.change;
    } catch (error) {
      await this.close().catch(() => {}); // The first error is the one to report.
      throw error;
    }
    this.change = undefined;
  }

  async #startNode(id: number): Promise<void> {
    const machine: MachineState<State, Command> = new MachineState(this.options.machine, (writer) => {
      this.#events.applied(writer, machine);
    });
    this.#node = await Node.make(this, machine, id);
    const { loop } = this.#node;
    await loop.start();
    // The store may not know yet how much of its log is committed.
    if (this.#node.isOnlyVoter) await loop.request().catch(() => {});
    if (loop.status.error !== undefined) throw loop.status.error;
  }

  ran(): void {
    if (this.change === undefined) this.#events.ran();
  }

  welcomed(id: number, belonging: Belonging): void {
    if (this.change === undefined && !this.isEnding) void this.replaceNode(async () => belonging, new Map(), id);
  }

  /** Ends the node, stores a new belonging and perhaps new rows, and starts the next node. See {@link failure}. */
  async replaceNode(belonging: () => Promise<Belonging>, rows?: Rows, id = draw()): Promise<void> {
    // Not before the present run of the node has ended.
    this.change = Promise.resolve()
      .then(async () => {
        await this.node.loop.end();
        await this.shelf.keep(await belonging(), rows);
        await this.#startNode(id);
      })
      .catch((error: unknown) => {
        this.failure = storeError(error);
      })
      .then(() => {
        this.change = undefined;
        this.ran();
      });
    await this.change;
  }

  /** Stops the node at once, and writes nothing more. */
  abort(error?: ServiceError): void {
    this.shelf.giveUp(error ?? new ServiceError("stopped", "this node was stopped"));
    void this.#node?.loop.end(error);
  }

  /** Closes the transport and the store. */
  close(): Promise<void> {
    if (this.#closed === undefined) {
      this.link.close();
      this.#closed = this.shelf.close();
    }
    return this.#closed;
  }
}
