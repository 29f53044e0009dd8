import type { ClientWrite } from "./engine.js";
import { ServiceError } from "./error.js";
import { callError, storeError, unsendable } from "./failures.js";
import { type Belonging, founderOf } from "./members/cluster-identity.js";
import { Host, type MemberOptions } from "./members/supervisor.js";
import { inspect } from "./members/bootstrap.js";
import type { Node } from "./members/node.js";
import { Outbox, type Stamp, type Written } from "./members/outbox.js";
import type { MemberStatus } from "./members/status.js";
import type { Rows } from "./members/member-store.js";

export type { MemberOptions, Stamp, Written };

const JOIN_MS = 10_000;

/** Resolves when a condition holds, or after this time. */
async function until(isSo: () => boolean, limitMs: number): Promise<void> {
  const endMs = performance.now() + limitMs;
  while (!isSo() && performance.now() < endMs)
    await new Promise((resolve) => {
      setTimeout(resolve, 20);
    });
}

/** A member of a cluster whose members come and go: one browser, or one server. */
export class Member<State, Command> {
  readonly #host: Host<State, Command>;
  readonly #outbox = new Outbox<State, Command>(() => this.#host.node);
  #seen: { readonly state: State; readonly status: MemberStatus } | undefined;
  #stopped: Promise<void> | undefined;

  private constructor(options: MemberOptions<State, Command>) {
    const ran = (): void => {
      if (this.#seen !== undefined && this.#look()) options.onChange();
    };
    this.#host = new Host(options, { ran, applied: (writer, machine) => this.#outbox.settle(writer, machine) });
  }

  /** Opens the store and starts a member. If it needs no other vote, its state has then all that was ever confirmed. */
  static async start<State, Command>(options: MemberOptions<State, Command>): Promise<Member<State, Command>> {
    const member = new Member(options);
    await member.#host.start();
    member.#look();
    return member;
  }

  /** The state with all commands that this member knows to be committed. */
  get state(): State {
    return this.#seen!.state;
  }

  /** It stays the same object while nothing changes. */
  get status(): MemberStatus {
    return this.#seen!.status;
  }

  /** The index up to which the state has all commands. It means nothing in another cluster. */
  get applied(): number {
    return this.#host.node.loop.applied;
  }

  /** Returns the serial of the last command of a writer that the state has. */
  lastSerial(writer: number): number {
    return this.#host.node.machine.lastSerial(writer);
  }

  /** Returns the state as bytes, for `MachineState.load` in another tab. */
  save(): Uint8Array<ArrayBuffer> {
    return this.#host.node.machine.save();
  }

  /**
   * Sends a command until the state has it, however long that takes. The commands of a writer are applied once, in the order
   * of their serials, which must be the order of the calls.
   *
   * Rejects only if this member stops, or its program is outdated. Then the next one can repeat the command.
   */
  write(command: Command, stamp: Stamp): Promise<Written<State>> {
    const obstacle = this.#obstacle();
    if (obstacle !== undefined) return Promise.reject(obstacle);
    this.#host.node.loop.wake();
    return this.#outbox.add(command, stamp);
  }

  /** Takes a command back, unless it can have been sent. Returns whether it did. */
  withdraw(stamp: Stamp): boolean {
    return this.#outbox.withdraw(stamp);
  }

  /** Makes one attempt at the command of a client, which repeats it itself. */
  writeForClient(command: Command, client: ClientWrite): Promise<State> {
    return this.#atNode(({ machine, loop }) => {
      try {
        return loop.request(machine.encode(command), client);
      } catch (error) {
        throw unsendable(error);
      }
    });
  }

  /** Resolves to a state that has all commands that were confirmed anywhere before this call. */
  async read(): Promise<State> {
    const state = await this.#atNode(({ loop }) => loop.request()).catch((error: ServiceError) => {
      throw error.code === "timed-out" ? callError("timed-out", this.status.problems) : error;
    });
    await this.#host.options.fence?.().catch((error: unknown) => {
      this.#host.abort(storeError(error));
      throw storeError(error);
    });
    return state;
  }

  /** Begins a new cluster, unless this member has one. One that has vanished before it sent anything does not count. */
  create(): Promise<void> {
    return this.#atNode(async ({ view, seeking }) => {
      const isEmpty = view.seats.length === 0;
      if (this.#host.shelf.belonging.cluster !== 0 && !(isEmpty && seeking.isStranded)) return;
      await this.#found(async () => founderOf(), isEmpty ? new Map() : undefined);
    });
  }

  /** Goes on as the only voter of a new cluster, with the log of this member. Changes that it lacks are lost. */
  recover(): Promise<void> {
    const { shelf, version } = this.#host;
    return this.#atNode(async ({ hasLeader, seat }) => {
      if (hasLeader) throw new ServiceError("invalid", "there is nothing to recover: a majority is there");
      if (seat === undefined) {
        throw new ServiceError("invalid", "this device has no complete copy: recover on another one");
      }
      await this.#found(async () =>
        founderOf({ cluster: shelf.belonging.cluster, ...(await inspect(shelf.rows, version)).last }),
      );
    });
  }

  async #found(belonging: () => Promise<Belonging>, rows?: Rows): Promise<void> {
    await this.#host.replaceNode(belonging, rows);
    if (this.#host.failure !== undefined) throw this.#host.failure;
  }

  /** Joins another cluster of the same name. The data of this member is deleted as soon as it is admitted there. */
  join(): Promise<void> {
    return this.#atNode(async ({ seeking, loop }) => {
      seeking.wantOther(true);
      await until(() => loop.status.role === "stopped" || seeking.refusal !== undefined, JOIN_MS);
      const { refusal } = seeking;
      seeking.wantOther(false);
      await this.#host.change;
      if (this.#host.node.loop !== loop) return;
      throw (
        this.#obstacle() ??
        (refusal === undefined
          ? new ServiceError(
              "timed-out",
              "no other group has admitted this device, so nothing has changed: try again later",
            )
          : new ServiceError("invalid", "the other group does not admit this device: ask a member for an invitation"))
      );
    });
  }

  /** Lets another voter lead, waits for the calls under way, and closes the store. */
  stop(): Promise<void> {
    this.#host.isEnding = true;
    this.#stopped ??= (async () => {
      await this.#host.change;
      await this.#host.node.loop.stop();
      await this.#host.close();
    })();
    return this.#stopped;
  }

  /** Stops at once, and writes nothing more: another tab has the store. */
  abort(): Promise<void> {
    this.#host.abort();
    return this.stop();
  }

  /** Returns why this member takes no calls. */
  #obstacle(): ServiceError | undefined {
    const { error, isOutdated, role } = this.status;
    if (error !== undefined)
      return new ServiceError("stopped", `this node has stopped: ${error.message}`, error.cause, error.detail);
    if (this.#host.isEnding || role === "stopped") return new ServiceError("stopped", "this node was stopped");
    return isOutdated === true ? callError("outdated") : undefined;
  }

  /** Makes a call at the node, and again at the next one if that takes its place meanwhile. */
  async #atNode<Result>(call: (node: Node<State, Command>) => Promise<Result>): Promise<Result> {
    const host = this.#host;
    for (;;) {
      while (host.change !== undefined) await host.change;
      const [{ node }, obstacle] = [host, this.#obstacle()];
      if (obstacle !== undefined) throw obstacle;
      try {
        return await call(node);
      } catch (error) {
        if ((error as ServiceError).code !== "stopped" || (host.change === undefined && host.node === node))
          throw error;
      }
    }
  }

  /** Acts on the last run of the node. Returns whether the state or the status has changed. */
  #look(): boolean {
    const {
      node: {
        machine: { state },
      },
      status,
    } = this.#host;
    const before = this.#seen;
    this.#seen = { state, status };
    const hasStopped = status.role === "stopped";
    if (hasStopped || status.isOutdated === true) this.#outbox.rejectAll(this.#obstacle()!);
    else this.#outbox.send();
    if (hasStopped) this.#host.close().catch(() => {}); // `stop` reports it.
    return state !== before?.state || status !== before.status;
  }
}
