import { ServiceError } from "../service/error.js";
import { Connection, type ClientRequest, type ClientResponse, type SocketClass } from "./connection.js";
import { StatusTracker } from "./status.js";

/** How long to wait for one node before trying the next. */
export const ATTEMPT_MS = 2_000;
/** The timeout of a watch request. A node responds to such a request within 20 seconds. */
export const WATCH_MS = 30_000;
const PAUSE_MS = 50;

/** The nodes of a cluster, with a connection to one of them. */
export class Endpoints {
  readonly tracker: StatusTracker;
  readonly #urls: readonly string[];
  readonly #Socket: SocketClass;
  readonly #timeoutMs: number;
  readonly #onState: (index: number, state: unknown) => void;
  /** The index in `#urls` of the node in use. */
  #current = 0;
  #connection: Connection | undefined;
  #isClosed = false;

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
    [fork.#current, fork.#isClosed] = [this.#current, this.#isClosed];
    return fork;
  }

  close(last?: ClientRequest): void {
    this.#isClosed = true;
    this.#connection?.close(last);
  }

  /** Tries the nodes in turn until one responds. */
  async request(
    makeRequest: (known: number) => ClientRequest,
    attemptMs = ATTEMPT_MS,
    timeoutMs = this.#timeoutMs,
  ): Promise<ClientResponse> {
    const end = performance.now() + Math.max(timeoutMs, attemptMs);
    const refusals = new Map<number, string>();
    let [attempts, silences] = [0, 0];
    let problem: string | undefined;
    let wasSent = false;
    for (;;) {
      if (this.#isClosed) throw new ServiceError("stopped", "this client was closed");
      const current = this.#current;
      const url = this.#urls[current]!;
      this.#connection ??= new Connection(this.#Socket, url, () => this.tracker.opened(url));
      const connection = this.#connection;
      // If all nodes seem silent, the link can be slow.
      const rounds = Math.floor(silences / this.#urls.length);
      const sent = makeRequest(connection.known);
      const response = await connection.request(sent, Math.min(attemptMs * 2 ** rounds, WATCH_MS), end);
      if ("invalid" in response && response.isRejection !== true) {
        throw response.isLocal === true && wasSent
          ? refusedRepeat(response.invalid)
          : new ServiceError("invalid", response.invalid);
      }
      wasSent ||= "write" in sent && connection.wasOpen;
      if ("state" in response && response.state.index > connection.known) {
        connection.known = response.state.index;
        this.#onState(response.state.index, response.state.value);
      }
      if (!("failed" in response) || response.failed === "unknownSession") return response;
      // Only the first request that sees the failure moves on to the next node.
      if (this.#connection === connection) {
        connection.close();
        this.#connection = undefined;
        this.#current = (current + 1) % this.#urls.length;
        if (!connection.wasOpen && !this.#isClosed) this.tracker.failed(url);
      }
      attempts += 1;
      problem = response.failed?.excluded ?? problem;
      if (connection.isWrongProtocol) problem = `${new URL(url).host} is not a server for clients: check the address`;
      if (connection.wasSilent) silences += 1;
      if (connection.refusal !== undefined)
        refusals.set(current, `${url} refuses the connection: ${connection.refusal}`);
      const [refusal] = refusals.values();
      // After any other failure, a command can have arrived.
      if (refusals.size === this.#urls.length && refusals.size === attempts)
        throw new ServiceError("invalid", refusal!);
      if (performance.now() + PAUSE_MS >= end)
        throw timedOut(problem ?? refusal ?? this.tracker.status.offline?.message);
      await sleep(PAUSE_MS);
    }
  }
}

export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

function refusedRepeat(reason: string): ServiceError {
  const text = `a node has not answered, and the next one refuses the command (${reason}), so its outcome is unknown`;
  return new ServiceError("timed-out", `${text}: read the state before you send the command again`);
}

function timedOut(reason = "a majority of the nodes must run, and be reachable from here"): ServiceError {
  return new ServiceError(
    "timed-out",
    `no node has answered in time: ${reason}. A command can still be applied later, at most once`,
  );
}
