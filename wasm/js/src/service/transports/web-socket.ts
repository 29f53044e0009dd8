import { object } from "../../check.js";
import { addresses, noNetwork, offlineFrom } from "./address.js";
import { type Address, Dialer, type SocketClass, socketClass } from "./dialer.js";
import { Routes, readHeader } from "./routes.js";
import type { Socket } from "./socket.js";
import type { Offline, Transport } from "../base/transport.js";
import { warnOfUnknown } from "../../warn.js";

export interface WebSocketOptions {
  /**
   * The `WebSocket` class. Default: the global one.
   *
   * In Node.js, prefer `import { WebSocket } from "ws"`. The global class cannot abort a connection, so a frozen
   * relay keeps your process alive after `stop`.
   */
  readonly WebSocket?: new (
    url: string,
  ) => Socket;
}

/**
 * Connects to relays, and records in `routes` which nodes are behind them. Calls `onChange` when a connection opens or
 * closes.
 */
export function dialAll(
  urls: readonly Address[],
  Class: SocketClass,
  routes: Routes,
  receive: (packet: Uint8Array) => void,
  onChange: (dialer: Dialer) => void = () => {},
): Dialer[] {
  const dialers = urls.map((url) => {
    const dialer: Dialer = new Dialer(
      url,
      Class,
      (packet) => {
        const header = readHeader(packet);
        if (header !== undefined) routes.learn(header.from, dialer, "relayed");
        receive(packet);
      },
      () => {
        routes.forget(dialer);
        onChange(dialer);
      },
    );
    return dialer;
  });
  try {
    for (const dialer of dialers) dialer.connect();
  } catch (error) {
    // For example, a page with https must not use ws://.
    for (const dialer of dialers) dialer.close();
    throw error;
  }
  return dialers;
}

/** Explains why all these dialers have failed. */
function explain(dialers: readonly Dialer[], wasConnected: boolean): Offline {
  const message = dialers.find(({ problem }) => problem !== undefined)?.problem;
  // A browser also claims to be offline while a local server refuses it, so the specific message wins.
  if (message !== undefined) return { code: noNetwork()?.code ?? "unreachable", message };
  return offlineFrom(
    dialers.map(({ url }) => url),
    wasConnected,
  );
}

/**
 * Connects a node to its peers through a server that runs a `relay()`, and reconnects if the connection closes or stops
 * responding. With a list of addresses, the node connects to all of them, and one working relay is enough.
 *
 * An address can be a function, also an async one. It is called before each attempt, so it can renew a token. If the
 * server closes a connection with the code 1008, or for a message that is too long, `status.problems` says so.
 *
 * A connection is dropped after 10 seconds of silence. If that repeats, as with large packets on a slow link, the limit
 * doubles, up to two minutes. Reconnection backs off from 0.25 to 4 seconds. If a relay never responds to pings, its
 * connection stays open until the system closes it.
 *
 * An invalid URL, such as `localhost:8080`, throws a `TypeError` with the code `ERR_INVALID_URL`.
 *
 * ```ts
 * const transport = webSocket("wss://example.org/list");
 * ```
 */
export function webSocket(url: Address | readonly Address[], options: WebSocketOptions = {}): Transport {
  const urls = [url].flat().flatMap<Address>((it) => (typeof it === "function" ? it : addresses([it], "url")));
  if (urls.length === 0) throw new TypeError("webSocket needs the address of a relay, such as ws://localhost:8080");
  const Class = socketClass(object(options, "the second argument"));
  warnOfUnknown("webSocket", options, ["WebSocket"]);
  let routes = new Routes();
  let dialers: Dialer[] = [];
  return {
    address: urls.join(),
    send(to, packet) {
      for (const link of routes.choose(to, dialers)) link.send(packet);
    },
    listen(receive, report) {
      if (dialers.length > 0) throw new Error("this transport is in use: call webSocket() for each node");
      let wasConnected = false;
      let reported: Offline | undefined;
      routes = new Routes();
      dialers = dialAll(urls, Class, routes, receive, () => {
        wasConnected ||= dialers.some(({ state }) => state === "open");
        const offline = dialers.every(({ state }) => state === "failed") ? explain(dialers, wasConnected) : undefined;
        if (offline?.message === reported?.message) return;
        reported = offline;
        report?.(offline);
      });
      const own = dialers;
      return () => {
        for (const dialer of own.splice(0)) dialer.close();
      };
    },
  };
}
