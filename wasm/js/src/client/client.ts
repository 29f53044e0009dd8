import { describe, object } from "../check.js";
import { addresses } from "../service/transports/address.js";
import { ServiceError } from "../service/error.js";
import { plain } from "../service/json.js";
import type { Finding, Question, SocketClass, When } from "./connection.js";
import { Nodes, PATIENCE_MS, WATCH_MS, sleep } from "./nodes.js";
import { Session } from "./session.js";
import type { ClientStatus } from "./status.js";

/** A question that any node answers at once, and that changes nothing. */
const PING: Question = { end: { session: 0, openFrom: 0 } };
const PING_MS = 4_000;

/** The options of {@link Client.connect}. */
export interface ClientOptions {
  /** The longest time that a call waits for its answer, in milliseconds. Default: 10,000. */
  readonly timeoutMs?: number;
  /** The class for connections, where there is no global one, as in Node.js 20: `import { WebSocket } from "ws"`. */
  readonly WebSocket?: SocketClass;
  /** Whether the client keeps a copy of the whole state. Above some 100 kB, use `false` and queries. Default: `true`. */
  readonly state?: boolean;
}

/**
 * Access to a cluster for a program that is no node of it. Nodes in Node.js need `clients()` from `raftbare/service/node`,
 * and those of `raftbare-server` need `Builder::web`.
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
 * The types are those of the state, of its commands and their answers, and of its queries and what they find,
 * as serde writes them.
 */
export class Client<State, Command, Answer = unknown, Query = unknown, Found = unknown> {
  readonly #nodes: Nodes;
  /** Each watched query has a connection of its own, whose end also ends the work of the node. */
  readonly #watches = new Set<Nodes>();
  readonly #hasState: boolean;
  #session = new Session();
  readonly #listeners = new Set<(state: State) => void>();
  readonly #statusListeners = new Set<(status: ClientStatus) => void>();
  #pingTimer: ReturnType<typeof setInterval> | undefined;
  #index = 0;
  #state!: State;

  private constructor(urls: readonly string[], Socket: SocketClass, timeoutMs: number, hasState: boolean) {
    this.#nodes = new Nodes(
      urls,
      Socket,
      timeoutMs,
      (index, state) => this.#take(index, state as State),
      () => {
        for (const listener of [...this.#statusListeners]) notify(listener, this.status);
      },
    );
    this.#hasState = hasState;
  }

  /** Connects to a cluster, of which these are the addresses for browsers. One node that answers is enough. */
  static async connect<State, Command, Answer = unknown, Query = unknown, Found = unknown>(
    nodes: string | readonly string[],
    options: ClientOptions = {},
  ): Promise<Client<State, Command, Answer, Query, Found>> {
    const urls = addresses(nodes, "the address of a node");
    if (urls.length === 0) throw new TypeError("connect needs the address of a node, such as ws://localhost:7181");
    const { timeoutMs = 10_000, WebSocket = globalThis.WebSocket } = object(
      options,
      "the second argument",
    ) as ClientOptions;
    if (typeof timeoutMs !== "number" || !(timeoutMs > 0)) {
      throw new RangeError(`timeoutMs must be a number above 0, got ${describe(timeoutMs)}`);
    }
    if (typeof WebSocket !== "function") {
      throw new Error("there is no WebSocket here: pass that of the package ws as connect(nodes, { WebSocket })");
    }
    const client = new Client<State, Command, Answer, Query, Found>(
      urls,
      WebSocket,
      timeoutMs,
      options.state !== false,
    );
    try {
      await (client.#hasState ? client.read() : client.#nodes.ask(() => PING));
    } catch (error) {
      client.close();
      throw error;
    }
    if (client.#hasState) void client.#watch();
    return client;
  }

  /** The newest state that has come. It can be a little old: see {@link read}. */
  get state(): State {
    if (!this.#hasState) throw new TypeError("this client has `state: false`: use `query` or `watchQuery`");
    return this.#state;
  }

  /** Whether this client reaches a server. See {@link watchStatus}. */
  get status(): ClientStatus {
    return this.#nodes.reach.status;
  }

  /**
   * Calls `listener` now, and after each change of {@link status}. Returns a function that ends this.
   *
   * Meanwhile, the client pings its server. So it also notices within seconds a server that vanishes without a word.
   */
  watchStatus(listener: (status: ClientStatus) => void): () => void {
    const own = (status: ClientStatus): void => listener(status);
    own(this.status);
    this.#statusListeners.add(own);
    if (!this.#nodes.isClosed) this.#pingTimer ??= setInterval(() => this.#ping(), PING_MS);
    return () => this.#statusListeners.delete(own);
  }

  /**
   * Applies a command on all nodes, and resolves to its answer, which is `null` from nodes in Node.js. It is applied exactly
   * once, or not at all.
   *
   * Rejects with a {@link ServiceError}: its `code` says whether the command can have been applied.
   */
  async write(command: Command): Promise<Answer> {
    const sent = sendable(command, "the command");
    if (this.#session.isOver) this.#session = new Session();
    const session = this.#session;
    const number = session.begin();
    let isAnswered = false;
    try {
      const reply = await this.#nodes.ask(() => ({
        write: { session: session.id, number, openFrom: session.openFrom, command: sent },
      }));
      isAnswered = "written" in reply;
      if ("written" in reply) {
        session.hasLongAnswers ||= JSON.stringify(reply.written).length > 64;
        return reply.written as Answer;
      }
      session.forget();
      throw unknownSession();
    } finally {
      session.end(number, isAnswered);
    }
  }

  /** Resolves to a state that has all commands that were confirmed anywhere before this call. */
  async read(): Promise<State> {
    await this.#nodes.ask((known) => ({ read: { known } }));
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
    own(this.state);
    this.#listeners.add(own);
    return () => this.#listeners.delete(own);
  }

  /** Answers a query from a state with all commands that were confirmed before. The nodes must offer queries. */
  query(query: Query): Promise<Found> {
    return this.#find(query, "fresh");
  }

  /** Answers a query from the state of the node that is asked. It can be old, but this works without a majority. */
  queryOld(query: Query): Promise<Found> {
    return this.#find(query, "old");
  }

  /**
   * Calls `listener` with the answer to a query, and whenever that changes. Returns a function that ends this.
   *
   * While no node answers, the watch waits. If a node refuses the query, it calls `onError`, and tries again later.
   */
  watchQuery(
    query: Query,
    listener: (found: Found) => void,
    onError: (error: ServiceError) => void = console.error,
  ): () => void {
    const [sent, nodes] = [sendable(query, "the query"), this.#nodes.fork()];
    this.#watches.add(nodes);
    void follow(nodes, sent, (found) => listener(found as Found), onError);
    return () => {
      this.#watches.delete(nodes);
      nodes.close();
    };
  }

  /** Ends the connections. Calls that are under way fail. */
  close(): void {
    clearInterval(this.#pingTimer);
    const { id, openFrom, hasLongAnswers } = this.#session;
    this.#nodes.close(hasLongAnswers ? { end: { session: id, openFrom } } : undefined);
    for (const nodes of this.#watches) nodes.close();
  }

  async #find(query: Query, when: When): Promise<Found> {
    const question = { query: { when, query: sendable(query, "the query") } };
    const { found } = (await this.#nodes.ask(() => question)) as { found: Finding };
    return found.value as Found;
  }

  #ping(): void {
    // A failure shows in the status.
    if (this.#statusListeners.size > 0) this.#nodes.ask(() => PING, PING_MS, PING_MS).catch(() => {});
  }

  async #watch(): Promise<void> {
    while (!this.#nodes.isClosed) {
      try {
        // A new connection begins with a read, so that a node that lags cannot take the state back.
        await this.#nodes.ask(
          (known) => (known === 0 ? { read: { known } } : { watch: { known } }),
          WATCH_MS,
          Infinity,
        );
      } catch {
        // The nodes refuse this page, or cannot send this state. Both can change.
        if (!this.#nodes.isClosed) await sleep(PATIENCE_MS);
      }
    }
  }

  #take(index: number, state: State): void {
    if (index === this.#index && JSON.stringify(state) === JSON.stringify(this.#state)) return;
    this.#index = index;
    this.#state = state;
    for (const listener of [...this.#listeners]) notify(listener, state);
  }
}

/** Watches a query until the connection is closed. */
async function follow(
  nodes: Nodes,
  query: unknown,
  listener: (found: unknown) => void,
  onError: (error: ServiceError) => void,
): Promise<void> {
  let when: When = "fresh";
  while (!nodes.isClosed) {
    try {
      const reply = await nodes.ask(
        () => ({ query: { when, query } }),
        when === "fresh" ? PATIENCE_MS : WATCH_MS,
        Infinity,
      );
      if (!("found" in reply) || nodes.isClosed) continue;
      when = { changed: reply.found.digest };
      notify(listener, reply.found.value);
    } catch (error) {
      if (!nodes.isClosed) notify(onError, error as ServiceError);
      if (!nodes.isClosed) await sleep(PATIENCE_MS);
    }
  }
}

function notify<T>(listener: (value: T) => void, value: T): void {
  try {
    listener(value);
  } catch (error) {
    queueMicrotask(() => {
      throw error;
    }); // An ordinary uncaught exception, which does not stop other listeners.
  }
}

function sendable<T>(value: T, name: string): T {
  return plain(structuredClone(value), name, "send what serde reads");
}

function unknownSession(): ServiceError {
  const text =
    "the session of this client has expired, or the cluster was restored, so the outcome of this command is unknown: " +
    "read the state before you send the command again. The next write begins a new session";
  return new ServiceError("timed-out", text);
}
