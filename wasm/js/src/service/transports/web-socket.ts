import { object } from "../../check.js";
import { addresses, offlineFrom } from "./address.js";
import { Dialer, type SocketClass, socketClass } from "./dialer.js";
import { Routes, readHeader } from "./routes.js";
import type { Socket } from "./socket.js";
import type { Offline, Transport } from "../transport.js";

export interface WebSocketOptions {
  /** The `WebSocket` class, where there is no global one, as in Node.js 20: `import { WebSocket } from "ws"`. */
  readonly WebSocket?: new (
    url: string,
  ) => Socket;
}

/**
 * Connects to relays, and records in `routes` which nodes are behind them. Calls `onChange` when a connection opens or
 * closes.
 */
export function dialAll(
  urls: readonly string[],
  Class: SocketClass,
  routes: Routes,
  receive: (packet: Uint8Array) => void,
  onChange = (): void => {},
): Dialer[] {
  const dialers = urls.map((url) => {
    const dialer: Dialer = new Dialer(
      () => new Class(url),
      (packet) => {
        const header = readHeader(packet);
        if (header !== undefined) routes.learn(header.from, dialer, "relayed");
        receive(packet);
      },
      () => {
        routes.forget(dialer);
        onChange();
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

/**
 * Connects a node to its peers through a server that runs a `relay()`, and reconnects if the connection closes or stops
 * responding. With a list of addresses, the node connects to all of them, and one working relay is enough.
 *
 * A connection is dropped after 10 seconds of silence. If that repeats, as with large packets on a slow link, the limit
 * doubles, up to two minutes. Reconnection backs off from 0.25 to 4 seconds. A relay of version 0.1.4 or older does not
 * respond to pings, so its connection stays open until the system closes it.
 *
 * An invalid URL, such as `localhost:8080`, throws a `TypeError` with the code `ERR_INVALID_URL`.
 *
 * ```ts
 * const transport = webSocket("wss://example.org/list");
 * ```
 */
export function webSocket(url: string | readonly string[], options: WebSocketOptions = {}): Transport {
  const urls = addresses(url, "url");
  if (urls.length === 0) throw new TypeError("webSocket needs the address of a relay, such as ws://localhost:8080");
  const Class = socketClass(object(options, "the second argument"), "webSocket(url, { WebSocket })");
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
        const offline = dialers.every(({ state }) => state === "failed") ? offlineFrom(urls, wasConnected) : undefined;
        if (offline?.code === reported?.code) return;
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
