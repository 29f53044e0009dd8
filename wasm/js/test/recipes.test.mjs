// `examples/server.mjs` as it stands: three servers that come and go, and one whose disk fails.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, mkdtempSync, readFileSync } from "node:fs";
import { request } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import test from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { here, reservePorts, until } from "./tools.mjs";

const TIMEOUT = 120_000;
const badDisk = ["--import", join(here, "recipes-disk.mjs")];

/** A folder with the program, and `count` servers that can run there. */
async function cluster(t, count) {
  const folder = mkdtempSync(join(here, "servers-"));
  copyFileSync(join(process.env.RAFTBARE_JS, "examples/server.mjs"), join(folder, "server.mjs"));
  const addresses = (await reservePorts(count)).map((port) => `127.0.0.1:${port}`);
  const urls = addresses.map((address) => `http://${address}`);
  const running = new Set();
  t.after(() => running.forEach((server) => server.kill("SIGKILL")));

  /** Starts a server. `ended` resolves to its exit code, or the signal that ended it, and what it has reported. */
  const start = (id, { node = [process.execPath], env = {} } = {}) => {
    const [program, ...args] = [...node, "server.mjs", `${id}`];
    const server = spawn(program, args, { cwd: folder, env: { ...process.env, SERVERS: addresses.join(" "), ...env } });
    running.add(server);
    let errors = "";
    server.stderr.on("data", (data) => {
      errors += data;
    });
    const ended = once(server, "close").then(([code, signal]) => {
      running.delete(server);
      return { end: code ?? signal, errors };
    });
    const stop = () => {
      server.kill("SIGKILL");
      return ended;
    };
    return { ended, stop };
  };
  return { folder, urls, start };
}

/** Sends a request on a connection of its own: one that is used again can be closed by then. */
async function ask(method, url, body) {
  const sent = request(url, { method, agent: false }).end(body);
  const [response] = await once(sent, "response");
  return { status: response.statusCode, body: await text(response) };
}

/** Adds a line as soon as the server listens. Returns whether it was confirmed before the server ended. */
async function add(url, line, { ended }) {
  let isRunning = true;
  ended.then(() => {
    isRunning = false;
  });
  while (isRunning) {
    const answer = await ask("POST", url, line).catch(() => undefined);
    if (answer !== undefined) return answer.body === "stored\n";
    await sleep(10);
  }
  return false;
}

const read = async (url) => (await ask("GET", url)).body.split("\n").slice(0, -1);

/** Waits until a server has these lines. */
async function hasList(url, lines) {
  await until(async () => `${await read(url)}` === `${lines}`);
}

test("three servers keep a list, without one of them and after a restart of all", { timeout: TIMEOUT }, async (t) => {
  const { urls, start } = await cluster(t, 3);
  let servers = [1, 2, 3].map((id) => start(id));
  const lines = ["milk", "eggs", "“bread”", "rice"];
  for (const at of [0, 1, 2]) assert.ok(await add(urls[at], lines[at], servers[at]));
  await servers[0].stop();
  assert.ok(await add(urls[1], lines[3], servers[1]));
  await hasList(urls[2], lines);
  await Promise.all(servers.map((server) => server.stop()));

  servers = [1, 2, 3].map((id) => start(id));
  assert.ok(await add(urls[2], "tea", servers[2]));
  for (const url of urls) await hasList(url, [...lines, "tea"]);
  for (const server of servers) assert.equal((await server.stop()).errors, "");
});

test("a server refuses what it does not understand, and a second process of its own", {
  timeout: TIMEOUT,
}, async (t) => {
  const {
    folder,
    urls: [url],
    start,
  } = await cluster(t, 1);
  const server = start(1);
  assert.ok(await add(url, "milk", server));
  const stored = readFileSync(join(folder, "raft-1.jsonl"), "utf8");
  const { end, errors } = await start(1).ended;
  assert.equal(end, 1);
  assert.match(errors, /EADDRINUSE/);
  assert.equal((await ask("POST", `${url}/raft`, "no message")).status, 400);
  assert.equal((await ask("HEAD", url)).status, 404);
  assert.deepEqual(await read(url), ["milk"]);
  assert.equal(readFileSync(join(folder, "raft-1.jsonl"), "utf8"), stored);
});

test("whenever the power fails, all that was confirmed is there again", { timeout: TIMEOUT }, async (t) => {
  const {
    urls: [url],
    start,
  } = await cluster(t, 1);
  const confirmed = [];
  let hasFailed = true;
  for (let step = 3; hasFailed; step += 1) {
    const server = start(1, { node: [process.execPath, ...badDisk], env: { FAILS_AFTER: `${step}` } });
    for (const line of [`${step} ä`, `${step} ö`]) if (await add(url, line, server)) confirmed.push(line);
    hasFailed = confirmed.at(-1) !== `${step} ö`;
    if (!hasFailed) {
      const list = await read(url);
      assert.deepEqual(
        confirmed.filter((line) => !list.includes(line)),
        [],
      );
      assert.ok(step > 10, `${step}`);
    }
    const { end, errors } = await server.stop();
    assert.deepEqual([end, errors], ["SIGKILL", ""]);
  }
});

test("a server whose disk is full ends, and goes on when there is room", { timeout: TIMEOUT }, async (t) => {
  const {
    urls: [url],
    start,
  } = await cluster(t, 1);
  // Files may have 16 blocks of 512 or 1024 bytes.
  let server = start(1, { node: ["sh", "-c", 'ulimit -f 16 && exec "$0" "$@"', process.execPath] });
  assert.ok(await add(url, "milk", server));
  assert.equal(await add(url, "too long ".repeat(4000), server), false);
  const { end, errors } = await server.ended;
  assert.equal(end, 1);
  assert.match(errors, /EFBIG/);
  server = start(1);
  assert.ok(await add(url, "eggs", server));
  assert.deepEqual(await read(url), ["milk", "eggs"]);
});

test("a server that cannot read its file does not start anew", { timeout: TIMEOUT }, async (t) => {
  const {
    folder,
    urls: [url],
    start,
  } = await cluster(t, 1);
  const server = start(1);
  assert.ok(await add(url, "milk", server));
  await server.stop();
  const stored = readFileSync(join(folder, "raft-1.jsonl"), "utf8");
  const blind = start(1, { node: [process.execPath, ...badDisk], env: { UNREADABLE: "1" } });
  assert.equal(await add(url, "eggs", blind), false);
  const { end, errors } = await blind.ended;
  assert.equal(end, 1);
  assert.match(errors, /EIO/);
  assert.equal(readFileSync(join(folder, "raft-1.jsonl"), "utf8"), stored);
});

test("a server runs where folders cannot be synced", { timeout: TIMEOUT }, async (t) => {
  const {
    urls: [url],
    start,
  } = await cluster(t, 1);
  const server = start(1, { node: [process.execPath, ...badDisk], env: { WINDOWS: "1" } });
  assert.ok(await add(url, "milk", server));
});
