// Who may connect to `relay` and `clients`.
import { describe } from "../../check.js";
import { warnOnce } from "../../warn.js";
import { POLICY_VIOLATION, REFUSALS } from "./close-codes.js";

/** The HTTP request that has opened a connection, as `node:http` gives it. */
export interface ConnectionRequest {
  readonly url?: string | undefined;
  readonly headers: { readonly origin?: string | undefined; readonly cookie?: string | undefined } & {
    readonly [name: string]: string | string[] | undefined;
  };
  readonly socket: { readonly remoteAddress?: string | undefined };
}

/** The option of `relay` and `clients` that decides who may connect. */
export interface Access {
  /**
   * Returns `true` for a connection that may read and change the whole state. An exception refuses the connection.
   *
   * Default: the programs on this machine, and its pages from `localhost`. That excludes whoever comes through a proxy,
   * unless the proxy rewrites `Host` and adds no header such as `X-Forwarded-For`. So behind a proxy, always pass this.
   */
  readonly allow?: ((request: ConnectionRequest) => boolean | Promise<boolean>) | undefined;
}

interface Closable {
  readonly readyState: number;
  close(code?: number, reason?: string): void;
  addEventListener(type: "error", listener: () => void): void;
  /** Holds messages back. The package ws has this. */
  pause?(): void;
  resume?(): void;
}

const LOOPBACK_ADDRESS = /^(::1$|(::ffff:)?127\.)/;
const LOOPBACK_NAME = /(^|\.)localhost$|^127(\.\d+){3}$|^\[::1\]$/;
const PROXY_HEADERS = ["forwarded", "x-forwarded-for", "x-real-ip", "via"];
const OPEN = 1;

/** Returns whether a URL or an origin names this machine. */
export function isLocalUrl(url: string): boolean {
  return URL.canParse(url) && LOOPBACK_NAME.test(new URL(url).hostname);
}

/** `Origin` keeps other websites out, and `Host` a website whose name resolves to this machine. */
function isLocal({ headers, socket }: ConnectionRequest): boolean {
  return (
    LOOPBACK_ADDRESS.test(socket?.remoteAddress ?? "") &&
    PROXY_HEADERS.every((name) => headers[name] === undefined) &&
    (headers.origin === undefined || isLocalUrl(headers.origin)) &&
    (headers.host === undefined || isLocalUrl(`http://${headers.host}`))
  );
}

/** Checks the option `allow`. */
export function checkAccess({ allow }: Access): void {
  if (allow !== undefined && typeof allow !== "function")
    throw new TypeError(`allow must be a function (request) => boolean, got ${describe(allow)}`);
}

/** Calls `serve` if a connection may stay. Closes any other, with a reason that its page shows. */
export function admit({ allow }: Access, socket: Closable, request: ConnectionRequest, serve: () => void): void {
  // Some sockets throw if `error` has no listener.
  socket.addEventListener("error", () => {});
  if (allow === undefined) {
    const hasRequest = request?.headers !== undefined;
    if (hasRequest && isLocal(request)) return serve();
    const reason = hasRequest ? REFUSALS.noAllow : REFUSALS.noRequest;
    // A connection that has ended already has no address.
    if (!hasRequest || request.socket?.remoteAddress !== undefined)
      warnOnce("connect", `has refused a connection: ${reason}`);
    return socket.close(POLICY_VIOLATION, reason);
  }
  const finish = (isAllowed: boolean): void => {
    if (isAllowed && isAllowed !== true)
      warnOnce("`allow`", `has returned ${describe(isAllowed)}, which refuses: return \`true\``);
    if (isAllowed !== true) socket.close(POLICY_VIOLATION, REFUSALS.notAllowed);
    else if (socket.readyState <= OPEN) serve();
  };
  const answer = ask(allow, request);
  if (typeof answer === "boolean") return finish(answer);
  socket.pause?.();
  void answer.then(finish).finally(() => socket.resume?.());
}

/** A synchronous answer stays synchronous, because a socket without `pause` would lose its first messages. */
function ask(allow: NonNullable<Access["allow"]>, request: ConnectionRequest): boolean | Promise<boolean> {
  const refuse = (error: unknown): false => {
    console.error("raftbare: `allow` has failed:", error);
    return false;
  };
  try {
    const answer = allow(request);
    return typeof answer === "boolean" ? answer : Promise.resolve(answer).catch(refuse);
  } catch (error) {
    return refuse(error);
  }
}
