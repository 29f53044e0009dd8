// A benchmark, which `cargo xtask npm --measure` runs: the rate of writes of a server in Node.js while idle pages follow
// its state, and how long a write takes to reach them. The pages share a second process.
import { fork } from "node:child_process";
import { once } from "node:events";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { Client } from "raftbare/client";
import { Service, memory } from "raftbare/service";
import { clients } from "raftbare/service/node";
import { tool } from "./tools.mjs";

/** The size of the state in kB, and the number of pages. */
const CASES = [
  [100, 100],
  [1_000, 100],
  [100, 1_000],
];
const ROUNDS = 5;
const ROUND_MS = 2_000;

const { WebSocket, WebSocketServer } = await tool("ws");
const median = (values) => values.toSorted((a, b) => a - b)[values.length >> 1];
const now = () => performance.timeOrigin + performance.now();

/** Runs in the second process. Answers each message with the median delay of the states since the last one. */
async function runPages(url, count) {
  const delays = [];
  for (let left = count; left > 0; left -= 1) {
    const client = await Client.connect(url, { WebSocket, timeoutMs: 60_000 });
    client.subscribe(({ writtenMs }) => writtenMs > 0 && delays.push(now() - writtenMs));
  }
  process.on("message", () => process.send({ delayMs: median(delays.splice(0)) }));
  process.on("disconnect", () => process.exit());
  process.send({});
}

/** Starts the only member of a cluster, with pages. Its commands replace an item, so that the state keeps its size. */
async function startServer(kilobytes, pageCount) {
  const items = Array.from({ length: kilobytes * 10 }, (_, index) => `${index}`.padStart(97));
  const apply = ({ items }, writtenMs) => ({ items: items.with(0, `${writtenMs}`), writtenMs });
  const transport = { send() {}, listen: () => () => {} };
  const machine = { initial: { items, writtenMs: 0 }, apply };
  const service = await Service.start({ name: "list", store: memory(), transport, machine });
  await service.create();
  const server = new WebSocketServer({ host: "127.0.0.1", port: 0 }).on("connection", clients(service).connect);
  await once(server, "listening");
  const pages = fork(import.meta.filename, [`ws://127.0.0.1:${server.address().port}`, `${pageCount}`]);
  await once(pages, "message");
  /** Waits until the pages have the last state. */
  const takeDelay = async () => {
    while (server.clients.values().some((socket) => socket.bufferedAmount > 0)) await sleep(10);
    await sleep(pageCount > 0 ? 3_000 : 0);
    pages.send({});
    const [{ delayMs }] = await once(pages, "message");
    return delayMs;
  };
  const stop = () => {
    pages.disconnect();
    server.close();
    return service.stop();
  };
  return { service, takeDelay, stop };
}

/** Returns the writes per second of one writer, which yields to the network after each. */
async function rateOf({ service }) {
  const startMs = now();
  let writes = 0;
  for (; now() < startMs + ROUND_MS; writes += 1) {
    await service.write(now());
    await nextTurn();
  }
  return (writes * 1_000) / (now() - startMs);
}

async function measure(kilobytes, pageCount) {
  const [alone, watched] = [await startServer(kilobytes, 0), await startServer(kilobytes, pageCount)];
  const [rates, ratios, busyDelays, loneDelays] = [[], [], [], []];
  for (let round = 0; round < ROUNDS; round += 1) {
    rates.push(await rateOf(alone));
    ratios.push((await rateOf(watched)) / rates.at(-1));
    busyDelays.push(await watched.takeDelay());
    await watched.service.write(now());
    loneDelays.push(await watched.takeDelay());
  }
  await Promise.all([alone.stop(), watched.stop()]);
  const [rate, busy, lone] = [rates, busyDelays, loneDelays].map((values) => Math.round(median(values)));
  console.log(
    `${kilobytes} kB: ${rate} writes per second without pages, and ${median(ratios).toFixed(2)} times that with ` +
      `${pageCount}. A state is ${busy} ms old when it arrives, and ${lone} ms after a lone write`,
  );
}

const [url, count] = process.argv.slice(2);
if (url !== undefined) await runPages(url, Number(count));
else for (const [kilobytes, pageCount] of CASES) await measure(kilobytes, pageCount);
