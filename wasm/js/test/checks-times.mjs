// A benchmark, which `cargo xtask npm --measure` runs: the processor time of the calls that check or compare a whole state.
//
// node checks-times.mjs [DIRECTORY...]
//
// Each directory holds another unpacked version of the package. The versions take turns.
import { once } from "node:events";
import { createRequire } from "node:module";
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { here, tool } from "./tools.mjs";

const ROUNDS = 7;
const ROUND_MS = 300;
const VOTERS = [1, 2, 3];

const { WebSocket, WebSocketServer } = await tool("ws");
const median = (values) => values.toSorted((a, b) => a - b)[values.length >> 1];

/** Returns rows that have about this size as JSON. */
const rowsOf = (kilobytes) =>
  Array.from({ length: kilobytes * 10 }, (_, id) => ({
    id,
    title: `Order ${id} of the day`,
    price: (id % 997) / 4,
    count: 0,
    owner: { name: "shop", tags: ["new"] },
  }));

const increment = (row) => ({ ...row, count: row.count + 1 });
const incrementAt = (rows, turn) => rows.with(turn % rows.length, increment(rows[turn % rows.length]));

/** Each command changes one row. */
const MACHINES = {
  JSON: (initial) => ({ initial, apply: incrementAt }),
  load: (initial) => ({ initial, apply: incrementAt, load: (rows) => rows }),
  Map: (rows) => ({
    initial: new Map(rows.map((row) => [row.id, row])),
    apply: (map, turn) => map.set(turn % map.size, increment(map.get(turn % map.size))),
    save: (map) => [...map],
    load: (entries) => new Map(entries),
  }),
};

/** Three voters in this process. The call is a write at the leader. */
async function cluster({ Service, memory }, machine) {
  const receivers = new Map();
  const transportOf = (id) => ({
    send: (to, packet) => void setImmediate(() => receivers.get(to)?.(packet)),
    listen(receive) {
      receivers.set(id, receive);
      return () => receivers.delete(id);
    },
  });
  const start = (id) =>
    Service.start({ id, firstNodes: VOTERS, store: memory(), transport: transportOf(id), machine: machine() });
  const nodes = await Promise.all(VOTERS.map(start));
  await nodes[0].write(0);
  const leader = nodes[nodes[0].status.leader - 1];
  return { call: (turn) => leader.write(turn), stop: () => Promise.all(nodes.map((node) => node.stop())) };
}

/** The call is a write to a standalone service. */
async function standalone({ Service, memory }, machine) {
  const service = await Service.start({ name: "orders", store: memory(), machine: machine() });
  return { call: (turn) => service.write(turn), stop: () => service.stop() };
}

/** The call starts a member that has 100 commands in its log, writes once, and stops it. */
async function restart({ Service, memory }, machine) {
  const options = { name: "orders", store: memory(), transport: { send() {}, listen: () => () => {} } };
  const first = await Service.start({ ...options, machine: machine() });
  await first.create();
  for (let turn = 0; turn < 100; turn += 1) await first.write(turn);
  await first.stop();
  const call = async (turn) => {
    const service = await Service.start({ ...options, machine: machine() });
    await service.write(turn);
    await service.stop();
  };
  return { call, stop() {} };
}

/** The call is a write and a read by a `Client`, with its server in this process. */
async function client({ Service, memory, clients, Client }, machine) {
  const service = await Service.start({ name: "orders", store: memory(), machine: machine() });
  const server = new WebSocketServer({ host: "127.0.0.1", port: 0 }).on("connection", clients(service).connect);
  await once(server, "listening");
  const page = await Client.connect(`ws://127.0.0.1:${server.address().port}`, { WebSocket });
  const stop = () => {
    page.close();
    server.close();
    return service.stop();
  };
  return { call: (turn) => page.write(turn).then(() => page.read()), stop };
}

/** What is timed, with which machine, and the sizes of the state in kB. */
const CASES = [
  [cluster, "JSON", [5, 50, 500]],
  [cluster, "load", [5, 50, 500]],
  [cluster, "Map", [5, 50, 500]],
  [standalone, "JSON", [5, 50, 500, 5_000]],
  [standalone, "Map", [5, 50, 500]],
  [restart, "JSON", [50, 500, 5_000]],
  [client, "JSON", [50, 500]],
];

async function importPackage(directory) {
  const { resolve: find } = createRequire(resolve(directory, "package.json"));
  const names = ["raftbare/service", "raftbare/service/node", "raftbare/client"];
  return Object.assign({}, ...(await Promise.all(names.map((name) => import(pathToFileURL(find(name)))))));
}

/** Returns the processor time of a call in milliseconds, with the threads of the garbage collector. */
async function timeRound(run) {
  const [startMs, startUsage, firstTurn] = [performance.now(), process.cpuUsage(), run.turn];
  while (performance.now() < startMs + ROUND_MS) await run.call(run.turn++);
  const { user, system } = process.cpuUsage(startUsage);
  return (user + system) / 1_000 / (run.turn - firstTurn);
}

const directories = [here, ...process.argv.slice(2)];
const packages = await Promise.all(directories.map(importPackage));
console.log(`milliseconds per call, with the packages in ${directories.join(", ")}`);
for (const [start, kind, sizes] of CASES) {
  for (const kilobytes of sizes) {
    const machine = () => MACHINES[kind](rowsOf(kilobytes));
    const runs = [];
    for (const api of packages) runs.push({ ...(await start(api, machine)), turn: 0, times: [] });
    for (let round = 0; round < ROUNDS; round += 1) for (const run of runs) run.times.push(await timeRound(run));
    for (const { stop } of runs) await stop();
    console.log(
      `${start.name}, ${kind}, ${kilobytes} kB: ${runs.map(({ times }) => median(times).toFixed(2)).join(", ")}`,
    );
  }
}
