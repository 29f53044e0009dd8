import type { ServiceError } from "../service/base/error.js";
import { ATTEMPT_MS, type Endpoints, WATCH_MS } from "./endpoints.js";
import { notify } from "./notify.js";
import { MAX_IN_FLIGHT, type ReadMode } from "./protocol.js";

/** Each watch occupies one of a connection's requests in flight. The rest are for pings. */
const WATCHES_PER_CONNECTION = MAX_IN_FLIGHT - 16;

interface Watch {
  readonly query: unknown;
  readonly listener: (found: unknown) => void;
  readonly onError: (error: ServiceError) => void;
  readonly ended: AbortController;
}

/** The watches that share a connection. */
interface Group {
  readonly endpoints: Endpoints;
  /** A watch that has ended stays here until its last request no longer occupies the node. */
  readonly watches: Set<Watch>;
}

/**
 * The watched queries of a client. They share connections, because browsers delay and limit those. They do not use the
 * connection of the client's calls, which would queue behind them.
 */
export class QueryWatches {
  readonly #nodes: Endpoints;
  readonly #groups = new Set<Group>();

  constructor(nodes: Endpoints) {
    this.#nodes = nodes;
  }

  /** Starts a watch, and returns a function that ends it. */
  add(query: unknown, listener: Watch["listener"], onError: Watch["onError"]): () => void {
    const watch = { query, listener, onError, ended: new AbortController() };
    const group = this.#groupWithRoom();
    group.watches.add(watch);
    void run(watch, group.endpoints).then(() => group.watches.delete(watch));
    return () => {
      watch.ended.abort();
      if (countEnded(group) < group.watches.size) return;
      this.#groups.delete(group);
      group.endpoints.close(); // This cancels the requests on the node.
    };
  }

  close(): void {
    for (const { endpoints } of this.#groups) endpoints.close();
  }

  #groupWithRoom(): Group {
    const existing = [...this.#groups].find(hasRoom);
    if (existing !== undefined) return existing;
    const group = { endpoints: this.#nodes.fork(), watches: new Set<Watch>() };
    group.endpoints.heartbeat.add(group);
    this.#groups.add(group);
    return group;
  }
}

function countEnded({ watches }: Group): number {
  return [...watches].filter(({ ended }) => ended.signal.aborted).length;
}

/**
 * The node still evaluates ended watches, until their connection closes. So a group with mostly ended watches takes no
 * more: a page that replaces a watch at each keystroke would pile them up beside one watch that stays.
 */
function hasRoom(group: Group): boolean {
  const { size } = group.watches;
  return size < WATCHES_PER_CONNECTION && countEnded(group) <= size / 2;
}

/** Polls until the watch has ended, or the client is closed. */
async function run({ query, listener, onError, ended }: Watch, endpoints: Endpoints): Promise<void> {
  const isActive = (): boolean => !ended.signal.aborted && !endpoints.isClosed;
  let when: ReadMode = "fresh";
  while (isActive()) {
    try {
      const response = await endpoints.request(
        () => {
          if (!isActive()) throw ended.signal.reason;
          return { query: { when, query } };
        },
        when === "fresh" ? ATTEMPT_MS : WATCH_MS,
        Infinity,
      );
      if (!("found" in response) || !isActive()) continue;
      when = { changed: response.found.digest };
      notify(listener, response.found.value);
    } catch (error) {
      if (!isActive()) return;
      notify(onError, error as ServiceError);
      await endpoints.sleep(ATTEMPT_MS);
    }
  }
}
