// A node or a `Client` of a counter, for `promises.test.mjs`. `tests/kit/examples/tally.rs` is the same program in Rust.
//
// The argument is `{ "node": settings }` or `{ "client": settings }`. A client reads lines `[id, { method: argument }]`, and
// prints `[id, result]` for each result or error. The ID 0 reports the connection. The end of its input closes the client.
import { createInterface } from "node:readline";
import * as ws from "ws";

const WebSocket = globalThis.WebSocket ?? ws.WebSocket;
const block = (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);

function apply(count, { sleepMs = 0 }) {
  block(sleepMs);
  return count + 1;
}

function find(count, { sleepMs = 0, dueMs = Infinity, isShuffled = false }) {
  block(sleepMs);
  // Like the bytes of a `HashMap`, a shuffled result differs at each evaluation.
  return { count, ...(Date.now() > dueMs && { overdue: 1 }), ...(isShuffled && { time: performance.now() }) };
}

async function runNode({ id, peers, webPort, maxCommand }) {
  const { Service } = await import("raftbare/service");
  const { clients, folder, relay } = await import("raftbare/service/node");
  const others = peers.toSpliced(id - 1, 1).map((address) => `ws://${address}/nodes/${id}`);
  const transport = relay({ others, WebSocket });
  const machine = { initial: 0, apply, rejectOnError: true };
  const firstNodes = peers.map((_, at) => at + 1);
  const service = await Service.start({ id, firstNodes, store: folder(`tally-${id}`), transport, machine });
  const pages = clients(service, { query: find });
  new ws.WebSocketServer({ host: "127.0.0.1", port: webPort, maxPayload: maxCommand })
    .on("connection", (socket, request) =>
      (request.url.startsWith("/nodes") ? transport : pages).connect(socket, request),
    )
    .on("listening", () => console.log("ready"));
}

const report = (id, result) => console.log(JSON.stringify([id, result]));
const reportError = (id, { code, message }) => report(id, { code, message });

async function runClient({ addresses, timeoutMs, state, prefersWs }) {
  const { Client } = await import("raftbare/client");
  const urls = addresses.map((address) => `ws://${address}`);
  const options = { WebSocket: prefersWs ? ws.WebSocket : WebSocket, timeoutMs, state };
  const client = await Client.connect(urls, options).catch((error) => reportError(0, error));
  if (client === undefined) return;
  report(0, {});
  for await (const line of createInterface({ input: process.stdin })) {
    const [id, { write, query, watch, subscribe }] = JSON.parse(line);
    const onResult = (result) => report(id, result);
    const onError = (error) => reportError(id, error);
    if (write) client.write(write).then(() => onResult({}), onError);
    if (query) client.query(query).then(onResult, onError);
    if (watch) client.watchQuery(watch, onResult, onError);
    if (subscribe) client.subscribe((count) => onResult({ count }));
  }
  client.close();
}

const { node, client } = JSON.parse(process.argv[2]);
await (node ? runNode(node) : runClient(client));
