// Servers in Node.js at the limits of their machine and of their relay.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { promisify } from "node:util";
import { Service, memory, webSocket } from "raftbare/service";
import { relay } from "raftbare/service/node";
import { WebSocket, list, listen, start } from "./sockets.mjs";
import { here, until } from "./tools.mjs";

const TIMEOUT = 120_000;

test("a folder keeps taking writes while connections use up all descriptors, and compacts later", {
  skip: process.platform === "win32" && "needs ulimit",
}, async () => {
  const program = `
    import { closeSync, openSync, statSync } from "node:fs";
    import { folder } from "raftbare/service/node";
    const [store, taken, sizes] = [folder(process.argv[1]), [], []];
    const write = async (count) => {
      for (let n = 0; n < count; n += 1) await store.write(new Map([[1, new Uint8Array(500_000).fill(n)]]));
      sizes.push(Math.round(statSync(process.argv[1] + "/rows").size / 500_000));
    };
    await store.open();
    try { for (;;) taken.push(openSync("/dev/null")); } catch {}
    await write(8);
    closeSync(taken.pop());
    await write(1);
    taken.forEach((descriptor) => closeSync(descriptor));
    await write(2);
    await store.close();
    console.log(JSON.stringify([sizes, (await store.open()).get(1)[0]]));
    await store.close();`;
  const args = [process.execPath, "--input-type=module", "-e", program, mkdtempSync(join(here, "folder-"))];
  const { stdout } = await promisify(execFile)("sh", ["-c", 'ulimit -n 128; exec "$@"', "sh", ...args], { cwd: here });
  assert.deepEqual(JSON.parse(stdout), [[8, 9, 2], 1]);
});

test("a message that is too long for the relay is reported with its cause", { timeout: TIMEOUT }, async (t) => {
  const transport = relay();
  const url = await listen(t, transport.connect, { maxPayload: 100_000 });
  await (await start(t, { transport })).create();
  const page = await start(t, { transport: webSocket(url, { WebSocket }) });
  page.write("x".repeat(200_000)).catch(() => {});
  const cause = /refuses a message that is too long.*`maxPayload`.*raise that limit/;
  await until(() => cause.test(page.status.problems.join()));
});

test("a stopped service ends its connection to a frozen relay", { timeout: TIMEOUT }, async (t) => {
  const sockets = [];
  class Watched extends WebSocket {
    constructor(url) {
      super(url);
      sockets.push(this);
    }
  }
  const terminate = t.mock.method(Watched.prototype, "terminate");
  const url = await listen(t, (socket) => socket.pause());
  const page = await start(t, { transport: webSocket(url, { WebSocket: Watched }) });
  await until(() => sockets[0].readyState === WebSocket.OPEN);
  await page.stop();
  await until(() => sockets[0].readyState === WebSocket.CLOSED);
  assert.equal(terminate.mock.callCount(), 1, "ws has waited for its own timeout");
});

test("a full disk has its detail with static membership too", async (t) => {
  t.mock.method(console, "error", () => {});
  const store = memory();
  const service = await Service.start({ id: 1, firstNodes: [1], store, transport: relay(), machine: list });
  await service.write("milk");
  t.mock.method(store, "write", () => Promise.reject(Object.assign(new Error("no space"), { code: "ENOSPC" })));
  await assert.rejects(service.write("eggs"), { code: "stopped", detail: "storage-full" });
});
