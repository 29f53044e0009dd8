/** The part of a `WebSocket` that a client uses. */
export interface ClientSocket {
  readonly readyState: number;
  send(text: string): void;
  close(): void;
  addEventListener(type: "message", listener: (event: { readonly data: unknown }) => void): void;
  addEventListener(type: "open" | "close" | "error", listener: () => void): void;
}

export type SocketClass = new (url: string) => ClientSocket;

/** A question, as `core/server/src/rpc/web.rs` reads it. */
export type Question =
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
  | { readonly query: { readonly when: When; readonly query: unknown } }
  | { readonly end: { readonly session: number; readonly openFrom: number } };

/** The state that answers a query. `changed`: the first one whose answer has another digest than this. */
export type When = "fresh" | "old" | { readonly changed: number };

/** The answer to a query. */
export interface Finding {
  readonly digest: number;
  readonly value: unknown;
}

/**
 * An answer. `failed`: another node may know it, unless the cluster does not know the session of a write. `isLocal`: the
 * refusal depends on the state or the program of this node, so another node can have taken the same command.
 */
export type Reply =
  | { readonly written: unknown }
  | { readonly known: null }
  | { readonly state: { readonly index: number; readonly value: unknown } }
  | { readonly found: Finding }
  | { readonly invalid: string; readonly isLocal?: true }
  | { readonly failed: null | "unknownSession" | { readonly excluded: string } };

const OPEN = 1;
/** The close code with which a node refuses a page before it reads any question. Proxies use it with other reasons. */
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
  /** Whether a question has failed because the node was silent. */
  wasSilent = false;
  wasOpen = false;
  /** Whether the server has sent something that is no answer, as a relay does. */
  isStranger = false;
  readonly #socket: ClientSocket;
  readonly #waiting = new Map<number, (reply: Reply) => void>();
  readonly #opened: Promise<void>;
  #last = 0;
  #hasEnded = false;
  /** The parts of a long answer that have arrived. */
  #parts = "";
  /** The time at which the last part has arrived. */
  #partMs = 0;
  /** The time until which a long question probably occupies the link. */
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
        this.isStranger = true;
        this.close();
      }
    });
    socket.addEventListener("close", (event?: { readonly code: number; readonly reason: string }) => {
      if (event?.code === POLICY_VIOLATION && event.reason.includes("Builder::web")) this.refusal = event.reason;
      this.#end();
    });
    // The end of the connection follows. Without a listener, some sockets throw.
    socket.addEventListener("error", () => {});
  }

  /** Resolves to the answer. Resolves to `failed` after `patienceMs` without progress, and at the time `endMs`. */
  ask(question: Question, patienceMs: number, endMs: number): Promise<Reply> {
    if (this.#hasEnded) return Promise.resolve({ failed: null });
    this.#last += 1;
    const id = this.#last;
    const text = JSON.stringify({ id, ask: question, parts: true });
    const now = performance.now();
    this.#busyMs = Math.max(this.#busyMs, now + text.length / CHARACTERS_PER_MS);
    return new Promise((resolve) => {
      let timer: ReturnType<typeof setTimeout> | undefined;
      const finish = (reply: Reply): void => {
        clearTimeout(timer);
        this.#waiting.delete(id);
        resolve(reply);
      };
      const sentMs = this.#busyMs;
      const wait = (): void => {
        const left = Math.min(Math.max(sentMs, this.#partMs) + patienceMs, endMs) - performance.now();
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

  /** Ends the connection, after a last question whose answer does not matter. */
  close(last?: Question): void {
    if (last !== undefined && this.#socket.readyState === OPEN) this.#socket.send(JSON.stringify({ id: 0, ask: last }));
    this.#socket.close();
    this.#end();
  }

  /** Takes a message: an answer, a part of one after `+`, or the last part after `=`. */
  #receive(text: string): void {
    const isPart = text.startsWith("+") || text.startsWith("=");
    if (isPart) this.#partMs = performance.now();
    this.#parts += isPart ? text.slice(1) : text;
    if (text.startsWith("+")) return;
    const whole = this.#parts;
    this.#parts = "";
    const { id, reply } = JSON.parse(whole) as { id: number; reply: Reply };
    this.#waiting.get(id)?.(reply);
  }

  #end(): void {
    this.#hasEnded = true;
    for (const finish of this.#waiting.values()) finish({ failed: null });
  }
}
