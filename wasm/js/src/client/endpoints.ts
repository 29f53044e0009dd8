import { ServiceError } from "../service/base/error.js";
import { setAlarm } from "./alarm.js";
import { Attempts } from "./attempts.js";
import { Connection, type SocketClass } from "./connection.js";
import { Heartbeat, PING_MS } from "./heartbeat.js";
import { type ClientRequest, type ClientResponse, PING } from "./protocol.js";
import { StatusTracker } from "./status.js";

/** How long to wait for one node before trying the next. */
export const ATTEMPT_MS = 2_000;
/** The timeout of a watch request. A node responds to such a request within 20 seconds. */
export const WATCH_MS = 30_000;
/** The shortest pause before a retry. */
const PAUSE_MS = 50;
/** In a long outage, a round through all nodes takes at most this long, unless the nodes are silent. */
const MAX_ROUND_MS = 1_000;
const OVERLOADED = "the node is responding to other calls, so it may be overloaded";

/** The nodes of a cluster, with a connection to one of them. */
export class Endpoints {
  readonly tracker: StatusTracker;
  readonly heartbeat = new Heartbeat(() => this.request(() => PING, PING_MS, WATCH_MS));
  readonly #urls: readonly string[];
  readonly #Socket: SocketClass;
  readonly #timeoutMs: number;
  readonly #onState: (index: number, state: unknown) => void;
  /** The index in `#urls` of the node in use. */
  #current = 0;
  /** Never a connection that has ended. */
  #connection: Connection | undefined;
  #isClosed = false;
  /** The number of connections in a row that have served no request. */
  #failures = 0;
  /** The time of the next retry. A new call does not wait for it. */
  #retryMs = 0;
  /** The functions that end each {@link sleep}. */
  readonly #sleepers = new Set<() => void>();

  /** `onState` gets each new state that arrives. `onStatus` is called after each change of `tracker.status`. */
  constructor(
    urls: readonly string[],
    Socket: SocketClass,
    timeoutMs: number,
    onState: (index: number, state: unknown) => void,
    onStatus = (): void => {},
  ) {
    this.tracker = new StatusTracker(urls, onStatus);
    this.#urls = urls;
    this.#Socket = Socket;
    this.#timeoutMs = timeoutMs;
    this.#onState = onState;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Returns the same nodes, with a connection of their own. */
  fork(): Endpoints {
    const fork = new Endpoints(this.#urls, this.#Socket, this.#timeoutMs, this.#onState);
    fork.#current = this.#current;
    if (this.#isClosed) fork.close();
    return fork;
  }

  close(last?: ClientRequest): void {
    this.#isClosed = true;
    this.heartbeat.stop();
    this.#connection?.close(last);
    for (const wake of this.#sleepers) wake();
  }

  /** Resolves after this time, or at {@link close}, so that no timer keeps the process alive. */
  sleep(ms: number): Promise<void> {
    const dueMs = performance.now() + ms;
    return this.#sleepUntil(() => dueMs);
  }

  #sleepUntil(dueMs: () => number): Promise<void> {
    if (this.#isClosed) return Promise.resolve();
    return new Promise((resolve) => {
      const wake = (): void => {
        cancel();
        this.#sleepers.delete(wake);
        resolve();
      };
      const cancel = setAlarm(dueMs, wake);
      this.#sleepers.add(wake);
    });
  }

  /** Tries the nodes in turn until one responds. `makeRequest` can end the retries by throwing. */
  async request(
    makeRequest: (known: number) => ClientRequest,
    attemptMs = ATTEMPT_MS,
    timeoutMs = this.#timeoutMs,
  ): Promise<ClientResponse> {
    const endMs = performance.now() + timeoutMs;
    const attempts = new Attempts(this.#urls.length);
    while (!this.#isClosed) {
      const request = makeRequest(this.#connection?.known ?? 0);
      this.#connection ??= this.#connect();
      const connection = this.#connection;
      // If all nodes seem silent, the link can be slow.
      const response = await connection.request(
        request,
        Math.min(attemptMs * 2 ** attempts.silentRounds, WATCH_MS),
        endMs,
      );
      if ("invalid" in response && response.isRejection !== true) throw attempts.invalid(response);
      if ("state" in response && response.state.index > connection.known) {
        connection.known = response.state.index;
        this.#onState(response.state.index, response.state.value);
      }
      if (!("failed" in response) || response.failed === "unknownSession") return response;
      attempts.add(request, connection, response.failed?.excluded);
      const refusal = attempts.refusedByAll();
      if (refusal !== undefined) throw refusal;
      // All calls share one backoff, which the attempt of a new call can prolong or end.
      await this.#sleepUntil(() => (this.#connection === undefined ? Math.min(this.#retryMs, endMs) : 0));
      if (performance.now() >= endMs) throw attempts.timedOut(this.#likelyProblem());
    }
    throw new ServiceError("stopped", "this client was closed");
  }

  #connect(): Connection {
    const url = this.#urls[this.#current]!;
    const connection: Connection = new Connection(
      this.#Socket,
      url,
      () => this.tracker.opened(url),
      () => this.#onEnd(connection),
    );
    return connection;
  }

  /** Moves on to the next node. The pause doubles after each round in which no node has served a request. */
  #onEnd({ url, wasOpen, progress }: Connection): void {
    const count = this.#urls.length;
    this.#connection = undefined;
    this.#current = (this.#current + 1) % count;
    this.#failures = progress.responseMs === -Infinity ? this.#failures + 1 : 0;
    const backoffMs = Math.min(PAUSE_MS * 2 ** Math.floor(this.#failures / count), MAX_ROUND_MS / count);
    const jitter = 0.5 + Math.random() / 2;
    // The backoff counts from the start of the connection, so it adds nothing to the wait for an election.
    this.#retryMs = Math.max(progress.startMs + backoffMs * jitter, performance.now() + PAUSE_MS);
    if (!wasOpen && !this.#isClosed) this.tracker.failed(url);
  }

  #likelyProblem(): string | undefined {
    const responseMs = this.#connection?.progress.responseMs ?? -Infinity;
    const isBusy = performance.now() - responseMs < Math.min(ATTEMPT_MS, this.#timeoutMs);
    return isBusy ? OVERLOADED : this.tracker.status.offline?.message;
  }
}
