// Services with real WebSockets on 127.0.0.1, which end with their test.
import { once } from "node:events";
import { Client } from "raftbare/client";
import { Service, memory } from "raftbare/service";
import { tool } from "./tools.mjs";

export const { WebSocket, WebSocketServer } = await tool("ws");
export const list = { initial: [], apply: (items, item) => [...items, item] };

/** Returns the address of a server that passes its connections to `take`. */
export async function listen(t, take, options = {}) {
  const server = new WebSocketServer({ host: "127.0.0.1", port: 0, ...options }).on("connection", take);
  await once(server, "listening");
  t.after(() => {
    for (const socket of server.clients) socket.terminate();
    server.close();
  });
  return `ws://127.0.0.1:${server.address().port}`;
}

export async function start(t, options) {
  const service = await Service.start({ name: "list", machine: list, store: memory(), ...options });
  t.after(() => service.stop());
  return service;
}

export async function connect(t, url, options) {
  const client = await Client.connect(url, { WebSocket, timeoutMs: 60_000, ...options });
  t.after(() => client.close());
  return client;
}
