import { ServiceError } from "../service/base/error.js";
import type { Connection } from "./connection.js";
import { APPLIED, type ClientRequest, type ClientResponse } from "./protocol.js";

type Invalid = Extract<ClientResponse, { invalid: string }>;

/** The failed attempts of one call, from which its error follows. The code `invalid` promises "not applied". */
export class Attempts {
  readonly #nodeCount: number;
  #count = 0;
  #silences = 0;
  #isWrite = false;
  /** Whether a node can have received the request. */
  #wasSent = false;
  #problem: string | undefined;
  /** By address, why a node refuses this page. */
  readonly #refusals = new Map<string, string>();
  /** By host, the last error of a socket. */
  readonly #causes = new Map<string, Error>();

  constructor(nodeCount: number) {
    this.#nodeCount = nodeCount;
  }

  /** How often all nodes have been silent. */
  get silentRounds(): number {
    return Math.floor(this.#silences / this.#nodeCount);
  }

  /** Records a failed attempt. `excluded` is the reason of a node that is excluded from its cluster. */
  add(request: ClientRequest, { url, wasOpen, fault }: Connection, excluded: string | undefined): void {
    this.#count += 1;
    this.#isWrite = "write" in request;
    this.#wasSent ||= wasOpen && fault?.type !== "refusal";
    this.#problem = excluded ?? this.#problem;
    switch (fault?.type) {
      case "silence":
        this.#silences += 1;
        break;
      case "refusal":
        // The query can have a token.
        this.#refusals.set(url, `${url.split("?")[0]} refuses the connection: ${fault.reason}`);
        break;
      case "protocol":
        this.#problem = `${new URL(url).host} is not a server for clients: check the address`;
        break;
      case "error":
        this.#causes.set(new URL(url).host, fault.error);
        break;
      default:
    }
  }

  /** Returns an error if each node has refused this page, and nothing else has happened. */
  refusedByAll(): ServiceError | undefined {
    const [refusal] = this.#refusals.values();
    // After any other failure, a command can have arrived.
    const isRefused = this.#refusals.size === this.#count && this.#count === this.#nodeCount;
    return isRefused ? new ServiceError("invalid", refusal!) : undefined;
  }

  /** Returns the error for a node's `invalid` response. */
  invalid({ invalid: reason, isLocal, isFinal }: Invalid): ServiceError {
    if (reason.startsWith(APPLIED)) return new ServiceError("timed-out", `${reason}. Do not send it again`);
    const canBeApplied = this.#isWrite && this.#wasSent && (isLocal === true || isFinal === false);
    if (!canBeApplied) return new ServiceError("invalid", reason);
    const text = `a node has not answered, and the next one refuses the command (${reason}), so its outcome is unknown`;
    return new ServiceError("timed-out", `${text}: read the state before you send the command again`);
  }

  /** Returns the error at the call's timeout. `guess` is the reason, unless a node has given one. */
  timedOut(guess = "a majority of the nodes must run, and be reachable from here"): ServiceError {
    const [refusal] = this.#refusals.values();
    const [cause] = this.#causes.values();
    const reason = this.#problem ?? refusal ?? guess;
    const causes = [...this.#causes].map(([host, error]) => describeCause(host, error)).join("");
    const outcome = this.#isWrite ? ". A command can still be applied later, at most once" : "";
    return new ServiceError("timed-out", `no node has answered in time: ${reason}${causes}${outcome}`, cause);
  }
}

/**
 * For a host with several IP addresses, Node.js reports an error with a code and no message. Its own `WebSocket` can
 * report a `TypeError` with neither, which would only mislead.
 */
function describeCause(host: string, error: Error & { readonly code?: string }): string {
  const summary = error.message || error.code;
  return summary === undefined ? "" : ` (${host}: ${summary})`;
}
