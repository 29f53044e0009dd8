import { ServiceError } from "../service/error.js";
import { Connection, type Question, type Reply, type SocketClass } from "./connection.js";

/** How long to wait for one node before another one is asked. */
export const PATIENCE_MS = 2_000;
/** A node answers the question for the next state after 20 seconds at most. */
export const WATCH_MS = 30_000;
const PAUSE_MS = 50;

/** The nodes of a cluster, with a connection to one of them. */
export class Nodes {
  readonly #urls: readonly string[];
  readonly #Socket: SocketClass;
  readonly #timeoutMs: number;
  readonly #take: (index: number, state: unknown) => void;
  /** The node that is asked now. */
  #place = 0;
  #connection: Connection | undefined;
  #isClosed = false;

  /** `take` gets each new state that arrives. */
  constructor(urls: readonly string[], Socket: SocketClass, timeoutMs: number, take: (index: number, state: unknown) => void) {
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
  async ask(question: (known: number) => Question, patienceMs = PATIENCE_MS, timeoutMs = this.#timeoutMs): Promise<Reply> {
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

export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

function timedOut(reason = "a majority of the nodes must run, and be reachable from here"): ServiceError {
  return new ServiceError("timed-out", `no node has answered in time: ${reason}. A command can still be applied later, at most once`);
}
