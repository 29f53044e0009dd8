// One node at a time uses a data directory: across processes, containers and worker threads.
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { Server, connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import test from "node:test";
import { Worker } from "node:worker_threads";
import { folder } from "raftbare/service/node";
import { here } from "./tools.mjs";

const TIMEOUT = { timeout: 120_000 };
const IN_USE = /is in use by/;
const LINUX = { ...TIMEOUT, skip: process.platform !== "linux" && "only Linux locks with a socket" };

/** As in a container, the process has PID 1 and a network of its own. It ends with `unshare`. */
const CONTAINER = ["unshare", "--map-root-user", "--pid", "--net", "--mount-proc", "--kill-child"];
const hasContainers = spawnSync(CONTAINER[0], [...CONTAINER.slice(1), "true"]).status === 0;
const maySkip = !hasContainers && process.env.XTASK_STRICT === undefined;
const CONTAINERS = { ...TIMEOUT, skip: maySkip && "this needs `unshare` (util-linux) and user namespaces" };

/** Each line of input names a method of the store and a directory. The response is `ok`, or the error. */
const SCRIPT = join(here, "lock-holder.mjs");
writeFileSync(
  SCRIPT,
  `
  import { createInterface } from "node:readline";
  import { folder } from "raftbare/service/node";
  const stores = new Map();
  for await (const line of createInterface(process.stdin)) {
    const [method, path] = JSON.parse(line);
    if (!stores.has(path)) stores.set(path, folder(path));
    console.log(await stores.get(path)[method]().then(() => "ok", (error) => error.message));
  }`,
);

function control(t, { stdin, stdout }, kill) {
  const lines = createInterface(stdout)[Symbol.asyncIterator]();
  const call = (method) => async (path) => {
    stdin.write(`${JSON.stringify([method, path])}\n`);
    return (await lines.next()).value;
  };
  t.after(kill);
  return { open: call("open"), close: call("close"), kill };
}

function startProcess(t, prefix = []) {
  const [program, ...args] = [...prefix, process.execPath, SCRIPT];
  const child = spawn(program, args, { stdio: ["pipe", "pipe", "inherit"] });
  const closed = once(child, "close");
  const kill = () => {
    child.kill("SIGKILL");
    return closed;
  };
  return { pid: child.pid, ...control(t, child, kill) };
}

function startWorker(t) {
  const worker = new Worker(SCRIPT, { stdin: true, stdout: true });
  return control(t, worker, () => worker.terminate());
}

function newPath(t, name = "node") {
  const parent = mkdtempSync(join(tmpdir(), "lock-"));
  t.after(() => rmSync(parent, { recursive: true }));
  return join(parent, name);
}

/** The kernel can close the files of a killed container in any order, so its lock can outlast its output for a moment. */
async function openAfterKill(holder, path) {
  let response;
  do response = await holder.open(path);
  while (IN_USE.test(response));
  assert.equal(response, "ok");
}

const KINDS = [
  ["processes", TIMEOUT, startProcess],
  ["worker threads", TIMEOUT, startWorker],
  ["containers", CONTAINERS, (t) => startProcess(t, CONTAINER)],
];

for (const [kind, options, start] of KINDS) {
  test(`of two ${kind}, one uses a directory until it closes it or is killed`, options, async (t) => {
    const [first, second] = [start(t), start(t)];
    // The address of a socket has at most 107 bytes, and these two paths differ only after that.
    const long = newPath(t, "long".repeat(40));
    const paths = [newPath(t), `${long}-1`, `${long}-2`];
    for (const path of paths) {
      assert.equal(await first.open(path), "ok");
      assert.match(await second.open(path), IN_USE);
      assert.equal(await first.close(path), "ok");
      assert.deepEqual(
        readdirSync(path).filter((name) => name !== "lock.held"),
        ["rows"],
      );
      assert.equal(await second.open(path), "ok");
      assert.equal(await first.close(path), "ok", "a second close does not release the lock of another node");
      assert.match(await first.open(path), IN_USE);
    }
    await second.kill();
    for (const path of paths) await openAfterKill(first, path);
  });

  test(`of four ${kind} that race for a stale lock, exactly one wins`, options, async (t) => {
    const paths = Array.from({ length: 5 }, () => newPath(t));
    const killed = startProcess(t);
    for (const path of paths) assert.equal(await killed.open(path), "ok");
    await killed.kill();
    const racers = Array.from({ length: 4 }, () => start(t));
    for (const path of paths) {
      const responses = await Promise.all(racers.map((racer) => racer.open(path)));
      assert.deepEqual(
        responses.filter((response) => !IN_USE.test(response)),
        ["ok"],
      );
    }
  });
}

test("the error names the holder, and deleting the PID file does not release its lock", TIMEOUT, async (t) => {
  const [path, holder] = [newPath(t), startProcess(t)];
  assert.equal(await holder.open(path), "ok");
  await assert.rejects(folder(path).open(), { message: new RegExp(`in use by process ${holder.pid},`) });
  rmSync(join(path, "lock"));
  await assert.rejects(folder(path).open(), IN_USE);
});

test("a paused process keeps its lock, also when its socket takes no more connections", LINUX, async (t) => {
  const [path, holder] = [newPath(t), startProcess(t)];
  assert.equal(await holder.open(path), "ok");
  process.kill(holder.pid, "SIGSTOP");
  rmSync(join(path, "lock"));
  await assert.rejects(folder(path).open(), IN_USE);
  const socket = join(path, "lock.d", readdirSync(join(path, "lock.d"))[0]);
  await assert.rejects(
    async () => {
      for (;;) {
        const connection = connect(socket);
        await once(connection, "connect").finally(() => connection.destroy());
      }
    },
    { code: "EAGAIN" },
  );
  await assert.rejects(folder(path).open(), IN_USE);
});

test(
  "the PID in a stale lock does not count, even if a running process has it and no start time is known",
  TIMEOUT,
  async (t) => {
    const [path, holder] = [newPath(t), startProcess(t)];
    assert.equal(await holder.open(path), "ok");
    await holder.kill();
    const [, id, , , ...rest] = readFileSync(join(path, "lock"), "utf8").split(" ");
    writeFileSync(join(path, "lock"), [process.ppid, id, "", "", ...rest].join(" "));
    const store = folder(path);
    await store.open();
    await store.close();
  },
);

test(
  "on a file system without sockets, a warning says that only the PID file protects a directory",
  LINUX,
  async (t) => {
    t.mock.method(Server.prototype, "listen", function () {
      process.nextTick(() => this.emit("error", Object.assign(new Error("listen EPERM"), { code: "EPERM" })));
      return this;
    });
    const { mock } = t.mock.method(process, "emitWarning", () => {});
    const [path, other] = [newPath(t), startProcess(t)];
    const store = folder(path);
    await store.open();
    assert.match(mock.calls[0].arguments[0], /listen EPERM.*another container/);
    assert.match(await other.open(path), IN_USE);
    await store.close();
    assert.equal(await other.open(path), "ok");
    rmSync(join(path, "lock"));
    await assert.rejects(store.open(), IN_USE);
  },
);
