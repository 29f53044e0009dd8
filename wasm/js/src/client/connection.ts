/** The part of a `WebSocket` that a client uses. */
export interface ClientSocket {
  readonly readyState: number;
  send(text: string): void;
  close(): void;
  addEventListener(type: "message", listener: (event: { readonly data: unknown }) => void): void;
  addEventListener(type: "open" | "close" | "error", listener: () => void): void;
}

export type SocketClass = new (url: string) => ClientSocket;

/**
 * A request, as `core/server/src/protocol/json.rs` reads it. In `write`, `number` is the sequence number, and
 * `openFrom` is the first unacknowledged sequence number.
 */
export type ClientRequest =
  | {
      readonly write: {
        readonly session: number;
        readonly number: number;
        readonly openFrom: number;
        readonly command: unknown;
      };
    }
  | { readonly read: { readonly known: number } }
  | { readonly watch: { readonly known: number } }
  | { readonly query: { readonly when: ReadMode; readonly query: unknown } }
  | { readonly end: { readonly session: number; readonly openFrom: number } };

/**
 * Which state a query sees: linearizable (`fresh`), stale (`old`), or the first state whose result has a digest other
 * than `changed`.
 */
export type ReadMode = "fresh" | "old" | { readonly changed: number };

/** The result of a query. */
export interface QueryResult {
  readonly digest: number;
  readonly value: unknown;
}

/**
 * A response. `failed` means that the client should try another node, unless the session of a write is unknown.
 * `isLocal` means that the error depends on this node's state or version, so another node may have accepted the
 * same command. `isRejection` means that `apply` has thrown a `Rejection` at the committed command.
 */
export type ClientResponse =
  | { readonly written: unknown }
  | { readonly known: null }
  | { readonly state: { readonly index: number; readonly value: unknown } }
  | { readonly found: QueryResult }
  | { readonly invalid: string; readonly isLocal?: true; readonly isRejection?: true }
  | { readonly failed: null | "unknownSession" | { readonly excluded: string } };

const OPEN = 1;
/**
 * The close code with which a node refuses a page before it reads any request. Proxies use the code with other reasons.
 */
const POLICY_VIOLATION = 1008;
/** A page cannot see the progress of an upload, so it assumes this speed: 0.8 Mbit/s. */
const CHARACTERS_PER_MS = 100;
/** The longest delay that timers accept. */
const MAX_DELAY_MS = 2 ** 31 - 1;

/** A connection to one node. */
export class Connection {
  /**
   * The index of the newest state that has come over this connection. Indexes of other connections do not count: after a
   * restore or a recovery, the same index can name another state.
   */
  known = 0;
  /** The reason, if the node has refused this page. */
  refusal: string | undefined;
  /** Whether a request has timed out because the node was silent. */
  wasSilent = false;
  wasOpen = false;
  /** Whether the server has sent something other than a response, as a relay does. */
  isWrongProtocol = false;
  readonly #socket: ClientSocket;
  readonly #waiting = new Map<number, (response: ClientResponse) => void>();
  readonly #opened: Promise<void>;
  #lastId = 0;
  #hasEnded = false;
  /** The parts of a long response that have arrived. */
  #parts = "";
  /** The time at which the last part has arrived. */
  #partMs = 0;
  /** The time until which a long request probably occupies the link. */
  #busyMs = 0;

  constructor(Socket: SocketClass, url: string, onOpen: () => void) {
    // With this query, a node reports why it refuses a page. A proxy can depend on a query that is there already.
    const socket = new Socket(url.includes("?") ? url : `${url}?explain`);
    this.#socket = socket;
    this.#opened = new Promise((resolve) => socket.addEventListener("open", () => resolve()));
    socket.addEventListener("open", () => {
      this.wasOpen = true;
      if (!this.#hasEnded) onOpen();
    });
    socket.addEventListener("message", ({ data }) => {
      try {
        this.#receive(String(data));
      } catch {
        this.isWrongProtocol = true;
        this.close();
      }
    });
    socket.addEventListener("close", (event?: { readonly code: number; readonly reason: string }) => {
      if (event?.code === POLICY_VIOLATION && event.reason.includes("Builder::web")) this.refusal = event.reason;
      this.#end();
    });
    // A `close` event follows. Some sockets throw if `error` has no listener.
    socket.addEventListener("error", () => {});
  }

  /** Resolves to the response, or to `failed` after `attemptMs` without progress or at the time `endMs`. */
  request(request: ClientRequest, attemptMs: number, endMs: number): Promise<ClientResponse> {
    if (this.#hasEnded) return Promise.resolve({ failed: null });
    this.#lastId += 1;
    const id = this.#lastId;
    const text = JSON.stringify({ id, ask: request, parts: true });
    const now = performance.now();
    this.#busyMs = Math.max(this.#busyMs, now + text.length / CHARACTERS_PER_MS);
    return new Promise((resolve) => {
      let timer: ReturnType<typeof setTimeout> | undefined;
      const finish = (response: ClientResponse): void => {
        clearTimeout(timer);
        this.#waiting.delete(id);
        resolve(response);
      };
      const sentMs = this.#busyMs;
      const wait = (): void => {
        const left = Math.min(Math.max(sentMs, this.#partMs) + attemptMs, endMs) - performance.now();
        if (left > 0) {
          timer = setTimeout(wait, Math.min(left, MAX_DELAY_MS));
        } else {
          this.wasSilent = true;
          finish({ failed: null });
        }
      };
      this.#waiting.set(id, finish);
      wait();
      this.#opened
        .then(() => {
          if (this.#waiting.has(id)) this.#socket.send(text);
        })
        .catch(() => finish({ failed: null }));
    });
  }

  /** Closes the connection, optionally after a last request whose response is ignored. */
  close(last?: ClientRequest): void {
    if (last !== undefined && this.#socket.readyState === OPEN) this.#socket.send(JSON.stringify({ id: 0, ask: last }));
    this.#socket.close();
    this.#end();
  }

  /** Handles a message: a response, a part of a response after `+`, or the last part after `=`. */
  #receive(text: string): void {
    const isPart = text.startsWith("+") || text.startsWith("=");
    if (isPart) this.#partMs = performance.now();
    this.#parts += isPart ? text.slice(1) : text;
    if (text.startsWith("+")) return;
    const whole = this.#parts;
    this.#parts = "";
    const { id, reply: response } = JSON.parse(whole) as { id: number; reply: ClientResponse };
    this.#waiting.get(id)?.(response);
  }

  #end(): void {
    this.#hasEnded = true;
    for (const finish of this.#waiting.values()) finish({ failed: null });
  }
}
