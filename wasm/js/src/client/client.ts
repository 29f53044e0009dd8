import { describe, object } from "../check.js";
import { ServiceError } from "../service/error.js";
import { plain } from "../service/json.js";
import { Connection, type Question, type Reply, type SocketClass } from "./connection.js";
import { Session } from "./session.js";

/** The options of {@link Client.connect}. */
export interface ClientOptions {
  /** The longest time that a call waits for its answer, in milliseconds. Default: 10,000. */
  readonly timeoutMs?: number;
  /** The class for connections, where there is no global one, as in Node.js 20: `import { WebSocket } from "ws"`. */
  readonly WebSocket?: SocketClass;
}

/** How long to wait for one node before another one is asked. */
const PATIENCE_MS = 2_000;
/** A node answers the question for the next state after 20 seconds at most. */
const WATCH_MS = 30_000;
const PAUSE_MS = 50;

/**
 * Access to a cluster of `raftbare-server` for a program that is no node of it. The nodes need `Builder::web`.
 *
 * ```ts
 * import { Client } from "raftbare/client";
 *
 * const poll = await Client.connect<Record<string, number>, string, number>([
 *   "ws://localhost:7181", "ws://localhost:7182", "ws://localhost:7183",
 * ]);
 * poll.subscribe((votes) => console.log(votes));
 * console.log(await poll.write("yes"), "votes for yes");
 * ```
 *
 * The types are those of the state, of its commands and of their answers, as serde writes them.
 */
export class Client<State, Command, Answer = unknown> {
  readonly #urls: readonly string[];
  readonly #Socket: SocketClass;
  readonly #timeoutMs: number;
  #session = new Session();
  readonly #listeners = new Set<(state: State) => void>();
  /** The node that is asked now. */
  #place = 0;
  #connection: Connection | undefined;
  #index = 0;
  #state!: State;
  #isClosed = false;

  private constructor(urls: readonly string[], Socket: SocketClass, timeoutMs: number) {
    this.#urls = urls;
    this.#Socket = Socket;
    this.#timeoutMs = timeoutMs;
  }

  /** Connects to a cluster, of which these are the addresses for browsers. One node that answers is enough. */
  static async connect<State, Command, Answer = unknown>(
    nodes: string | readonly string[],
    options: ClientOptions = {},
  ): Promise<Client<State, Command, Answer>> {
    const urls = [nodes].flat().map((node) => String(new URL(node)));
    if (urls.length === 0) throw new TypeError("connect needs the address of a node, such as ws://localhost:7181");
    const { timeoutMs = 10_000, WebSocket = globalThis.WebSocket } = object(options, "the second argument") as ClientOptions;
    if (typeof timeoutMs !== "number" || !(timeoutMs > 0)) {
      throw new RangeError(`timeoutMs must be a number above 0, got ${describe(timeoutMs)}`);
    }
    if (typeof WebSocket !== "function") {
      throw new Error("there is no WebSocket here: pass that of the package ws as connect(nodes, { WebSocket })");
    }
    const client = new Client<State, Command, Answer>(urls, WebSocket, timeoutMs);
    try {
      await client.read();
    } catch (error) {
      client.close();
      throw error;
    }
    void client.#watch();
    return client;
  }

  /** The newest state that has come. It can be a little old: see {@link read}. */
  get state(): State {
    return this.#state;
  }

  /**
   * Applies a command on all nodes, and resolves to its answer. It is applied exactly once, or not at all.
   *
   * Rejects with a {@link ServiceError}: its `code` says whether the command can have been applied.
   */
  async write(command: Command): Promise<Answer> {
    const sent = plain(structuredClone(command), "the command", "send what serde reads");
    if (this.#session.isOver) this.#session = new Session();
    const session = this.#session;
    const number = session.begin();
    let isAnswered = false;
    try {
      const reply = await this.#ask(() => ({
        write: { session: session.id, number, openFrom: session.openFrom, command: sent },
      }));
      isAnswered = "written" in reply;
      if ("written" in reply) return reply.written as Answer;
      session.forget();
      throw unknownSession();
    } finally {
      session.end(number, isAnswered);
    }
  }

  /** Resolves to a state that has all commands that were confirmed anywhere before this call. */
  async read(): Promise<State> {
    await this.#ask((known) => ({ read: { known } }));
    return this.#state;
  }

  /**
   * Calls `listener` now, and with each new state. Returns a function that ends this.
   *
   * `state` stays the same object while nothing changes. So this is a Svelte store, and in React you can write
   * `useSyncExternalStore((listener) => client.subscribe(listener), () => client.state)`.
   */
  subscribe(listener: (state: State) => void): () => void {
    const own = (state: State): void => listener(state); // The same function can be subscribed twice.
    own(this.#state);
    this.#listeners.add(own);
    return () => this.#listeners.delete(own);
  }

  /** Ends the connection. Calls that are under way fail. */
  close(): void {
    this.#isClosed = true;
    this.#connection?.close();
  }

  async #watch(): Promise<void> {
    while (!this.#isClosed) {
      try {
        // A new connection begins with a read, so that a node that lags cannot take the state back.
        await this.#ask((known) => (known === 0 ? { read: { known } } : { watch: { known } }), WATCH_MS, Infinity);
      } catch {
        // The nodes refuse this page, or cannot send this state. Both can change.
        if (!this.#isClosed) await sleep(PATIENCE_MS);
      }
    }
  }

  #take(connection: Connection, index: number, state: State): void {
    if (index <= connection.known) return;
    connection.known = index;
    if (index === this.#index && JSON.stringify(state) === JSON.stringify(this.#state)) return;
    this.#index = index;
    this.#state = state;
    for (const listener of [...this.#listeners]) {
      try {
        listener(this.#state);
      } catch (error) {
        queueMicrotask(() => { throw error; }); // An ordinary uncaught exception, which does not stop other listeners.
      }
    }
  }

  /** Asks one node after the other until one answers. */
  async #ask(question: (known: number) => Question, patienceMs = PATIENCE_MS, timeoutMs = this.#timeoutMs): Promise<Reply> {
    const end = performance.now() + Math.max(timeoutMs, patienceMs);
    const refusals = new Map<number, string>();
    let [attempts, silences] = [0, 0];
    let problem: string | undefined;
    for (;;) {
      if (this.#isClosed) throw new ServiceError("stopped", "this client was closed");
      const place = this.#place;
      const connection = (this.#connection ??= new Connection(this.#Socket, this.#urls[place]!));
      // If all nodes seem silent, the link can be slow.
      const rounds = Math.floor(silences / this.#urls.length);
      const reply = await connection.ask(question(connection.known), Math.min(patienceMs * 2 ** rounds, WATCH_MS), end);
      if ("invalid" in reply) throw new ServiceError("invalid", reply.invalid);
      if ("state" in reply) this.#take(connection, reply.state.index, reply.state.value as State);
      if (!("failed" in reply) || reply.failed === "unknownSession") return reply;
      // Only the first call that notices moves on.
      if (this.#connection === connection) {
        connection.close();
        this.#connection = undefined;
        this.#place = (place + 1) % this.#urls.length;
      }
      attempts += 1;
      problem = reply.failed?.excluded ?? problem;
      if (connection.wasSilent) silences += 1;
      if (connection.refusal !== undefined) refusals.set(place, `${this.#urls[place]} refuses the connection: ${connection.refusal}`);
      const [refusal] = refusals.values();
      // After any other failure, a command can have arrived.
      if (refusals.size === this.#urls.length && refusals.size === attempts) throw new ServiceError("invalid", refusal!);
      if (performance.now() + PAUSE_MS >= end) throw timedOut(problem ?? refusal);
      await sleep(PAUSE_MS);
    }
  }
}

function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

function timedOut(reason = "a majority of the nodes must run, and be reachable from here"): ServiceError {
  return new ServiceError("timed-out", `no node has answered in time: ${reason}. A command can still be applied later, at most once`);
}

function unknownSession(): ServiceError {
  const text = "the session of this client has expired, or the cluster was restored, so the outcome of this command is unknown: "
    + "read the state before you send the command again. The next write begins a new session";
  return new ServiceError("timed-out", text);
}
