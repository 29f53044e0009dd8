import { createHash } from "node:crypto";
import type { Finding, Question, Reply, When } from "../../client/connection.js";
import { ServiceError, reason } from "../error.js";
import { plain } from "../json.js";
import type { Service } from "../service.js";

/** Answers a query from a state. */
export type Finder<State, Query> = (state: State, query: Query) => unknown;

/** A question for a change is answered after this time at most, so that the client knows that the node lives. */
const WATCH_MS = 20_000;
/** A node that has no leader for this time sends its watching clients to other nodes. */
const LOOK_MS = 2_000;

/** Answers the questions of the clients of a service. */
export class Answers<State, Command, Query> {
  readonly #service: Service<State, Command>;
  readonly #finder: Finder<State, Query> | undefined;
  /** The state, and the number of states so far. Clients compare such numbers only within one connection. */
  #current: { readonly index: number; readonly value: State };

  constructor(service: Service<State, Command>, finder: Finder<State, Query> | undefined) {
    this.#service = service;
    this.#finder = finder;
    this.#current = { index: 1, value: service.state };
  }

  /** Never rejects. */
  async answer(question: Question): Promise<Reply> {
    try {
      return await this.#answer(question);
    } catch (error) {
      if (!(error instanceof ServiceError)) return { invalid: reason(error) };
      if (error.code === "invalid") return { invalid: error.message, isLocal: true };
      return { failed: error.detail === "unknown" ? "unknownSession" : null };
    }
  }

  async #answer(question: Question): Promise<Reply> {
    const { role, isOutdated } = this.#service.status;
    if (role === "stopped" || isOutdated === true) return { failed: null };
    if ("write" in question) {
      const { command, session, number, openFrom } = question.write;
      await this.#service.writeForClient(command as Command, { session, number, openFrom });
      return { written: null };
    }
    if ("read" in question) {
      await this.#service.read();
      return this.#stateAfter(question.read.known) ?? { known: null };
    }
    if ("watch" in question) return this.#watch(() => this.#stateAfter(question.watch.known));
    if ("query" in question) return this.#query(question.query.when, question.query.query as Query);
    return { known: null }; // `end` releases the answers of a session, and there are none.
  }

  #stateAfter(known: number): Reply | undefined {
    const value = this.#service.state;
    if (value !== this.#current.value) this.#current = { index: this.#current.index + 1, value };
    const { index } = this.#current;
    if (index <= known) return undefined;
    return { state: { index, value: json(value, "the state", "connect with `state: false`, and use queries") } };
  }

  async #query(when: When, query: Query): Promise<Reply> {
    const finder = this.#finder;
    if (finder === undefined)
      return { invalid: "this node answers no queries: pass `query` to `clients(service, { query })`" };
    const find = (): Finding => {
      const value = json(
        finder(this.#service.state, query) ?? null,
        "the answer",
        "return plain objects and arrays from `query`",
      );
      return { digest: createHash("sha256").update(JSON.stringify(value)).digest().readUIntBE(0, 6), value };
    };
    if (when === "fresh") await this.#service.read();
    if (typeof when === "string") return { found: find() };
    return this.#watch(() => {
      const found = find();
      return found.digest === when.changed ? undefined : { found };
    });
  }

  /** Calls `look` after each change, until it returns a reply. */
  async #watch(look: () => Reply | undefined): Promise<Reply> {
    for (let waitedMs = 0; waitedMs < WATCH_MS; ) {
      const reply = look();
      if (reply !== undefined) return reply;
      const beganMs = performance.now();
      const hasChanged = await this.#change();
      // The others can have gone on without this node.
      if (!hasChanged && this.#service.status.leader === undefined) return { failed: null };
      waitedMs += performance.now() - beganMs;
    }
    return { known: null };
  }

  /** Resolves to `true` at the next state, or to `false` after a while. */
  #change(): Promise<boolean> {
    const before = this.#service.state;
    return new Promise((resolve) => {
      const finish = (hasChanged: boolean): void => {
        clearTimeout(timer);
        unsubscribe();
        resolve(hasChanged);
      };
      const timer = setTimeout(() => finish(false), LOOK_MS).unref();
      const unsubscribe = this.#service.subscribe((state) => state !== before && finish(true));
    });
  }
}

/** Checks that JSON keeps a value, without freezing it. A frozen state was checked already. */
function json(value: unknown, name: string, advice: string): unknown {
  return plain(Object.isFrozen(value) ? value : structuredClone(value), name, advice);
}
