// Writes the data directories that running servers leave, with the binaries of a release:
//
//   node key-value.mjs TARGET/debug tests/released/VERSION
//
// TARGET needs `raftbare-kv`, the examples `sum` and `sum_sqlite`, and the page of `cargo xtask visualizer --no-serve`.
// Each acknowledged write N of a key-value server sets `key-N` to `value-N`.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, existsSync, globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join, relative, resolve } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as wait } from "node:timers/promises";
import { crc32, gzipSync } from "node:zlib";

const [binaries, output] = process.argv.slice(2).map((path) => resolve(path));
const KV = join(binaries, "raftbare-kv");
const MORE_THAN_THE_SESSION_LIMIT = 20_100;

const children = [];
process.on("exit", () => {
  for (const child of children) child.kill("SIGKILL");
});

/** Returns the first port of a range that is free. */
async function freePorts(count) {
  const first = 20_000 + Math.floor(Math.random() * 10_000);
  for (let port = first; port < first + count; port += 1) {
    const server = createServer().listen(port, "127.0.0.1");
    await once(server, "listening");
    await server[Symbol.asyncDispose]();
  }
  return first;
}

async function until(holds) {
  for (let tries = 0; !holds(); tries += 1) {
    assert.ok(tries < 600, `waited in vain: ${holds}`);
    await wait(100);
  }
}

function launch(program, words, cwd) {
  const child = spawn(program, words, { cwd, stdio: ["pipe", "pipe", "ignore"] });
  child.stdout.resume();
  children.push(child);
  return child;
}

async function end(child, signal = "SIGKILL") {
  if (child.kill(signal)) await once(child, "exit");
}

/** Archives a directory like `pack_directory` does, and writes these facts beside it. */
function save(name, directory, facts) {
  for (const file of globSync("**", { cwd: directory, withFileTypes: true })) {
    if (!file.isFile() || file.name.endsWith("lock") || /\.(log|sqlite-shm)$/.test(file.name)) continue;
    const from = join(file.parentPath, file.name);
    const to = join(output, `${name}.store`, `${relative(directory, from)}.gz`);
    mkdirSync(dirname(to), { recursive: true });
    writeFileSync(to, gzipSync(readFileSync(from), { level: 9 }));
  }
  const lines = Object.entries(facts).map(([fact, value]) => `${fact}: ${value}\n`);
  writeFileSync(join(output, `${name}.txt`), lines.join(""));
  rmSync(directory, { recursive: true });
  console.log(name);
}

/** Key-value servers that share a data directory, as those of `cluster` do. */
class Cluster {
  directory = mkdtempSync(join(tmpdir(), "key-value-"));
  processes = new Map();
  writes = 0;

  static async of(ids, flags = []) {
    return Object.assign(new Cluster(), { ids, flags, port: await freePorts(4) });
  }

  address(id) {
    return `127.0.0.1:${this.port + id - 1}`;
  }

  get peers() {
    return `--peers=${this.ids.map((id) => `${id}=${this.address(id)}`)}`;
  }

  /** Runs a command of a client, and returns its output. */
  run(...words) {
    return execFileSync(KV, [...words, this.peers], { encoding: "utf8" });
  }

  start(id, words = ["serve", `--id=${id}`, this.peers, "--snapshot-after=20", ...this.flags]) {
    this.processes.set(id, launch(KV, [...words, `--data-dir=${this.directory}`]));
  }

  bootstrap() {
    this.run("init", "--id=1", `--data-dir=${this.directory}`);
    for (const id of this.ids) this.start(id);
  }

  async end(ids, signal) {
    await Promise.all(ids.map((id) => end(this.processes.get(id), signal)));
  }

  write(count) {
    for (const last = this.writes + count; this.writes < last; this.writes += 1)
      this.run("put", `key-${this.writes + 1}`, `value-${this.writes + 1}`);
  }

  has(file) {
    return existsSync(join(this.directory, file));
  }

  save(name, facts = {}) {
    save(name, this.directory, { "acknowledged writes": this.writes, ...facts });
  }
}

async function alone() {
  const cluster = await Cluster.of([1]);
  cluster.bootstrap();
  cluster.write(30);
  await cluster.end([1]);
  cluster.save("alone/key-value");
}

async function removedMember() {
  const cluster = await Cluster.of([1, 2, 3]);
  cluster.bootstrap();
  cluster.write(15);
  cluster.ids.push(4);
  cluster.start(4);
  cluster.run("add-node", `4=${cluster.address(4)}`);
  cluster.run("remove-node", "3");
  await cluster.end([3]);
  cluster.write(15);
  await cluster.end([1, 2, 4]);
  cluster.save("key-value/removed-member");
}

/** Node 1 is recovered alone. Node 2 then returns, and learns that it was removed. */
async function recovered() {
  const cluster = await Cluster.of([1, 2]);
  cluster.bootstrap();
  cluster.write(15);
  await cluster.end([1, 2]);
  execFileSync(KV, ["recover", "--id=1", "--others=2", "--accept-data-loss", `--data-dir=${cluster.directory}`]);
  cluster.start(1);
  cluster.write(15);
  cluster.start(2);
  await until(() => cluster.has("node-2.removed"));
  await cluster.end([1]);
  cluster.save("key-value/recovered");
}

async function witness() {
  const cluster = await Cluster.of([1, 2]);
  cluster.flags = [`--witness=3=${cluster.address(3)}`];
  cluster.bootstrap();
  const dir = `--data-dir=${join(cluster.directory, "node-3.witness")}`;
  cluster.processes.set(3, launch(KV, ["witness", `--address=${cluster.address(3)}`, dir]));
  cluster.write(15);
  await until(() => cluster.run("status").includes("voters [1, 2, 3]"));
  await wait(3_000);
  await cluster.end([2]);
  cluster.write(15);
  await cluster.end([1, 3]);
  cluster.save("key-value/witness");
}

/** Node 2 is rolled back while node 3 is down, so that only node 1 has the last ten writes. */
async function lastCopy() {
  const cluster = await Cluster.of([1, 2, 3]);
  const [store, older] = ["node-2.store", "older"].map((name) => join(cluster.directory, name));
  cluster.bootstrap();
  cluster.write(5);
  await wait(2_000);
  await cluster.end([2, 3]);
  cpSync(store, older, { recursive: true });
  cluster.start(2);
  cluster.write(10);
  cluster.run("get", "key-1");
  cluster.processes.get(1).kill("SIGSTOP");
  await cluster.end([2]);
  rmSync(store, { recursive: true });
  cpSync(older, store, { recursive: true });
  rmSync(older, { recursive: true });
  // Each restart raises the term. In the term of node 1, the entries of both sides would count as equal.
  for (let restarts = 0; restarts < 4; restarts += 1) {
    if (restarts > 0) await cluster.end([2, 3]);
    for (const id of [2, 3]) cluster.start(id);
    cluster.run("put", "other", "side");
  }
  cluster.processes.get(1).kill("SIGCONT");
  await once(cluster.processes.get(1), "exit");
  assert.ok(cluster.has("node-1.last-copy"));
  await cluster.end([2, 3]);
  cluster.save("key-value/last-copy");
}

async function watched() {
  const cluster = await Cluster.of([1, 2, 3]);
  cluster.start(0, ["cluster", "--watch", `--port=${cluster.port}`]);
  cluster.write(30);
  await wait(2_000);
  await cluster.end([0], "SIGINT");
  cluster.save("key-value/watched");
}

/** Connects as a client. Returns a function that sends the bytes of a request, and resolves to those of its response. */
async function connectTo(port) {
  const socket = connect({ port, host: "127.0.0.1", noDelay: true }).unref();
  const exchange = async (bytes) => {
    const content = Buffer.from(bytes);
    socket.write(Buffer.concat([Buffer.from(Uint32Array.of(content.length, crc32(content)).buffer), content]));
    socket.ref();
    const [frame] = await once(socket, "data");
    socket.unref();
    return [...frame.subarray(8)];
  };
  assert.deepEqual(await exchange([0]), [0]);
  return exchange;
}

/** The first and the last session create a key each. The sessions between them make the server forget the first. */
async function manySessions() {
  const cluster = await Cluster.of([1]);
  cluster.run("init", "--id=1", `--data-dir=${cluster.directory}`);
  cluster.start(1, ["serve", "--id=1", cluster.peers, "--snapshot-after=15000"]);
  cluster.write(5);
  const exchange = await connectTo(cluster.port);
  const text = (value) => [value.length, ...Buffer.from(value)];
  // The variants and fields are those of `raftbare_kv::protocol`, in postcard's encoding.
  const open = async () => (await exchange([0])).slice(2);
  const create = async (key) => {
    const session = await open();
    assert.deepEqual(await exchange([1, ...session, 1, 2, ...text(key), 0, ...text("written")]), [0, 1]);
    return session.reduceRight((high, byte) => (high << 7n) | BigInt(byte & 127), 0n);
  };
  const forgotten = await create("forgotten");
  for (let count = 0; count < MORE_THAN_THE_SESSION_LIMIT; count += 1) await open();
  const remembered = await create("once");
  await cluster.end([1]);
  cluster.save("key-value/many-sessions", { "forgotten session": forgotten, "remembered session": remembered });
}

async function sum(program, name) {
  const directory = mkdtempSync(join(tmpdir(), "sum-"));
  const words = ["found", "1", `127.0.0.1:${await freePorts(1)}`];
  const node = launch(join(binaries, "examples", program), words, directory);
  const lines = createInterface(node.stdout);
  let total;
  for (let number = 1; number <= 10; number += 1) {
    node.stdin.write(`add ${number}\n`);
    [total] = await once(lines, "line");
  }
  await end(node);
  save(name, directory, { "acknowledged sum": total });
}

await alone();
await sum("sum", "alone/sum");
await sum("sum_sqlite", "alone/sum-sqlite");
await removedMember();
await recovered();
await witness();
await lastCopy();
await watched();
await manySessions();
