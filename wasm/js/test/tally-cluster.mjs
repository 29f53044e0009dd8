// A cluster of `tally` processes behind proxies, and its clients, which are processes too.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { createInterface } from "node:readline";
import { Client } from "raftbare/client";
import { Link, Nodes } from "./nodes.mjs";
import { reservePorts, webSocketClass } from "./tools.mjs";

const WebSocket = await webSocketClass();
/** The timeout of calls that must succeed, however busy the machine is. */
const PATIENT_MS = 100_000;

/** Reserved ports are scarce, so clusters share blocks. */
const freePorts = (async function* () {
  for (;;) yield* await reservePorts(96);
})();
const nextPort = async () => (await freePorts.next()).value;

/** Whether these first bytes of a connection come from node `id`: its URL in Node.js, or its `Hello::Node` in Rust. */
const isFrom = (id, first) => first.includes(`GET /nodes/${id}`) || (first[8] === 2 && first[10] === id);

/** A client in a process of its own. A result is an object, which has a `code` and a `message` if the call has failed. */
class Caller {
  #process;
  #listeners = [];

  constructor(test, [program, ...args]) {
    this.#process = spawn(program, args, { stdio: ["pipe", "pipe", "inherit"] });
    test.after(() => this.#process.kill("SIGKILL"));
    this.connected = new Promise((resolve) => this.#listeners.push(resolve));
    createInterface({ input: this.#process.stdout }).on("line", (line) => {
      const [id, result] = JSON.parse(line);
      this.#listeners[id](result);
    });
  }

  /** Resolves to the result of `{ write }` or `{ query }`. */
  call(call) {
    return new Promise((resolve) => this.#send(call, resolve));
  }

  /** Returns an array that collects the results of `{ watch }` or `{ subscribe }`. */
  follow(call) {
    const results = [];
    this.#send(call, (result) => results.push(result));
    return results;
  }

  /** The number of files that the process has open, on Linux. */
  openFiles() {
    return readdirSync(`/proc/${this.#process.pid}/fd`).length;
  }

  /** Closes the client, and resolves to the exit code of its process. */
  async close() {
    this.#process.stdin.end();
    const [code] = await once(this.#process, "exit");
    return code;
  }

  #send(call, listener) {
    const id = this.#listeners.push(listener) - 1;
    this.#process.stdin.write(`${JSON.stringify([id, call])}\n`);
  }
}

/** Starts a cluster, and waits for its leader. `client` and `server` are each a `{ command, isRust }`. */
export async function startCluster(test, { client, server }, size) {
  const members = [];
  for (let id = 1; id <= size; id += 1) {
    const webPort = await nextPort();
    const peerPort = server.isRust ? await nextPort() : webPort;
    const clientPort = client.isRust ? peerPort : webPort;
    const [peerLink, clientLink] = [await Link.to(test, peerPort), await Link.to(test, clientPort)];
    members.push({ id, webPort, peerPort, clientPort, peerLink, clientLink, maxCommand: 1 << 20 });
  }
  const peers = members.map(({ peerLink }) => peerLink.address);
  const nodes = new Nodes(test, (id) => {
    const { webPort, peerPort, maxCommand } = members[id - 1];
    return [...server.command, JSON.stringify({ node: { id, peers, webPort, peerPort, maxCommand } })];
  });
  await nodes.start(...members.map(({ id }) => id));
  const urls = members.map(({ webPort }) => `ws://127.0.0.1:${webPort}`);
  const observer = await Client.connect(urls, { WebSocket, timeoutMs: PATIENT_MS, state: false });
  test.after(() => observer.close());
  await observer.query({});

  return {
    members,
    nodes,
    /** Writes and reads beside the client under test, and past the proxies. */
    write: () => observer.write({}),
    count: async () => (await observer.query({})).count,
    /** The member to which the client under test has sent its last request. */
    current: () => members.toSorted((a, b) => b.clientLink.usedMs - a.clientLink.usedMs)[0],
    /** The number of connections that clients have opened at their seed addresses. */
    connections: () => members.reduce((sum, { clientLink }) => sum + clientLink.connections, 0),
    freeze: ({ id }) => nodes.freeze(id),
    /** Cuts a member off from its peers, but not from its clients. */
    isolate({ id }) {
      for (const member of members) member.peerLink.cut((first) => member.id === id || isFrom(id, first));
    },
    heal() {
      for (const link of members.flatMap(({ peerLink, clientLink }) => [peerLink, clientLink])) link.heal();
    },
    /** Starts the client under test. `wrapper` is a command that runs its process. */
    async connect({ wrapper = [], ...options } = {}) {
      const addresses = members.map(({ clientLink }) => clientLink.address);
      const settings = { addresses, timeoutMs: PATIENT_MS, state: false, ...options };
      const caller = new Caller(test, [...wrapper, ...client.command, JSON.stringify({ client: settings })]);
      const { message } = await caller.connected;
      if (message !== undefined) throw new Error(message);
      return caller;
    },
  };
}
