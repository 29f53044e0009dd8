// Clusters of real servers: processes that a test kills or freezes, and proxies that cut or delay their connections.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync } from "node:fs";
import net from "node:net";
import { join } from "node:path";
import { here } from "./tools.mjs";

/** The processes of a cluster, by node ID. They run in one directory, and end with the test. */
export class Nodes {
  directory = mkdtempSync(join(here, "nodes-"));
  #running = new Map();
  #command;
  #isSilent;

  /** `command(id)` returns the program and its arguments. A node prints a line when it is ready, unless `isSilent`. */
  constructor(test, command, { isSilent = false } = {}) {
    this.#command = command;
    this.#isSilent = isSilent;
    test.after(() => this.kill(...this.#running.keys()));
  }

  start(...ids) {
    const env = { ...process.env, TMPDIR: this.directory, TEMP: this.directory };
    const start = (id) => {
      const [program, ...args] = this.#command(id);
      const node = spawn(program, args, { cwd: this.directory, env, stdio: ["ignore", "pipe", "inherit"] });
      this.#running.set(id, node);
      return new Promise((resolve, reject) => {
        node.on("error", reject);
        node.on("exit", (code) => {
          this.#running.delete(id);
          reject(new Error(`node ${id} has exited with ${code}`));
        });
        if (this.#isSilent) node.on("spawn", resolve);
        node.stdout.on("data", resolve);
      });
    };
    return Promise.all(ids.map(start));
  }

  kill(...ids) {
    const nodes = ids.map((id) => this.#running.get(id));
    return Promise.all(nodes.map((node) => node.kill("SIGKILL") && once(node, "exit")));
  }

  /** Stops a process, whose connections stay open. Windows cannot do this. */
  freeze(id) {
    this.#running.get(id).kill("SIGSTOP");
  }
}

/** A TCP proxy in front of a port of 127.0.0.1. */
export class Link {
  /** The number of connections so far. */
  connections = 0;
  /** The time at which the last bytes went to the port. */
  usedMs = 0;
  /** How long responses take. With `Infinity`, they are lost. */
  delayMs = 0;
  /** The open connections, each with its first bytes. */
  #open = new Map();
  #isCut = () => false;

  static async to(test, port) {
    const link = new Link();
    const server = net.createServer({ noDelay: true }, (socket) => link.#accept(socket, port));
    await once(server.listen({ host: "127.0.0.1", port: 0, backlog: 4096 }), "listening");
    link.address = `127.0.0.1:${server.address().port}`;
    test.after(() => {
      server.close();
      link.cut();
    });
    return link;
  }

  /** Closes the open and future connections for whose first bytes `isCut` is true. */
  cut(isCut = () => true) {
    this.#isCut = isCut;
    for (const [socket, first] of this.#open) if (isCut(first)) socket.destroy();
  }

  heal() {
    this.delayMs = 0;
    this.cut(() => false);
  }

  #accept(socket, port) {
    this.connections += 1;
    // A `close` event follows each error.
    socket.on("error", () => {});
    socket.once("data", (first) => {
      if (this.#isCut(first)) return socket.destroy();
      this.#open.set(socket, first);
      const target = net.connect({ host: "127.0.0.1", port, noDelay: true }).on("error", () => {});
      const forward = (bytes) => {
        this.usedMs = performance.now();
        target.write(bytes);
      };
      forward(first);
      socket.on("data", forward);
      socket.on("close", () => {
        this.#open.delete(socket);
        target.destroy();
      });
      target.on("data", (bytes) => {
        if (this.delayMs === 0) socket.write(bytes);
        else if (this.delayMs < Infinity) setTimeout(() => socket.write(bytes), this.delayMs);
      });
      target.on("close", () => socket.end());
    });
  }
}
