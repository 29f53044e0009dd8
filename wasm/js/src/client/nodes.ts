import { ServiceError } from "../service/error.js";
import { Connection, type Question, type Reply, type SocketClass } from "./connection.js";
import { Reach } from "./status.js";

/** How long to wait for one node before another one is asked. */
export const PATIENCE_MS = 2_000;
/** A node answers the question for the next state after 20 seconds at most. */
export const WATCH_MS = 30_000;
const PAUSE_MS = 50;

/** The nodes of a cluster, with a connection to one of them. */
export class Nodes {
  readonly reach: Reach;
  readonly #urls: readonly string[];
  readonly #Socket: SocketClass;
  readonly #timeoutMs: number;
  readonly #take: (index: number, state: unknown) => void;
  /** The node that is asked now. */
  #place = 0;
  #connection: Connection | undefined;
  #isClosed = false;

  /** `take` gets each new state that arrives. `onStatus` is called after each change of `reach.status`. */
  constructor(
    urls: readonly string[],
    Socket: SocketClass,
    timeoutMs: number,
    take: (index: number, state: unknown) => void,
    onStatus = (): void => {},
  ) {
    this.reach = new Reach(urls, onStatus);
    this.#urls = urls;
    this.#Socket = Socket;
    this.#timeoutMs = timeoutMs;
    this.#take = take;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Returns the same nodes, with a connection of their own. */
  fork(): Nodes {
    const fork = new Nodes(this.#urls, this.#Socket, this.#timeoutMs, this.#take);
    [fork.#place, fork.#isClosed] = [this.#place, this.#isClosed];
    return fork;
  }

  close(last?: Question): void {
    this.#isClosed = true;
    this.#connection?.close(last);
  }

  /** Asks one node after the other until one answers. */
  async ask(
    question: (known: number) => Question,
    patienceMs = PATIENCE_MS,
    timeoutMs = this.#timeoutMs,
  ): Promise<Reply> {
    const end = performance.now() + Math.max(timeoutMs, patienceMs);
    const refusals = new Map<number, string>();
    let [attempts, silences] = [0, 0];
    let problem: string | undefined;
    let wasSent = false;
    for (;;) {
      if (this.#isClosed) throw new ServiceError("stopped", "this client was closed");
      const place = this.#place;
      const url = this.#urls[place]!;
      this.#connection ??= new Connection(this.#Socket, url, () => this.reach.opened(url));
      const connection = this.#connection;
      // If all nodes seem silent, the link can be slow.
      const rounds = Math.floor(silences / this.#urls.length);
      const asked = question(connection.known);
      const reply = await connection.ask(asked, Math.min(patienceMs * 2 ** rounds, WATCH_MS), end);
      if ("invalid" in reply) {
        throw reply.isLocal === true && wasSent
          ? refusedRepeat(reply.invalid)
          : new ServiceError("invalid", reply.invalid);
      }
      wasSent ||= "write" in asked && connection.wasOpen;
      if ("state" in reply && reply.state.index > connection.known) {
        connection.known = reply.state.index;
        this.#take(reply.state.index, reply.state.value);
      }
      if (!("failed" in reply) || reply.failed === "unknownSession") return reply;
      // Only the first call that notices moves on.
      if (this.#connection === connection) {
        connection.close();
        this.#connection = undefined;
        this.#place = (place + 1) % this.#urls.length;
        if (!connection.wasOpen && !this.#isClosed) this.reach.failed(url);
      }
      attempts += 1;
      problem = reply.failed?.excluded ?? problem;
      if (connection.isStranger) problem = `${new URL(url).host} is no server for clients: check the address`;
      if (connection.wasSilent) silences += 1;
      if (connection.refusal !== undefined) refusals.set(place, `${url} refuses the connection: ${connection.refusal}`);
      const [refusal] = refusals.values();
      // After any other failure, a command can have arrived.
      if (refusals.size === this.#urls.length && refusals.size === attempts)
        throw new ServiceError("invalid", refusal!);
      if (performance.now() + PAUSE_MS >= end) throw timedOut(problem ?? refusal ?? this.reach.status.offline?.message);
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
