// `--listen`: a program on the PC uses the consoles of emulated boards.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, type Server, connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { type TestContext, test } from "node:test";
import { fileURLToPath } from "node:url";
import { imageFile } from "./image.js";

const HOST = "127.0.0.1";
const MAIN = fileURLToPath(new URL("../src/emulate/main.js", import.meta.url));

async function occupyPort(): Promise<[Server, number]> {
  const server = createServer().listen(0, HOST);
  await once(server, "listening");
  return [server, (server.address() as AddressInfo).port];
}

/** Returns a function that waits for the next line that matches. It returns `undefined` at the end of the stream. */
function linesOf(input: Readable): (pattern: RegExp) => Promise<string | undefined> {
  const lines = createInterface({ input })[Symbol.asyncIterator]();
  return async (pattern) => {
    for (;;) {
      const { value, done } = await lines.next();
      if (done || pattern.test(value)) return value;
    }
  };
}

function startAt(port: number, t: TestContext, script: string[] = []) {
  const child = spawn(process.execPath, [
    MAIN,
    `--listen=${port}`,
    imageFile("RAFTBARE_LIGHTS_UF2"),
    "3",
    "1",
    ...script,
  ]);
  t.after(() => child.kill());
  return { port, exit: once(child, "exit"), output: linesOf(child.stdout), errors: linesOf(child.stderr) };
}

/** Starts three boards with `lights`, on ports that are free. */
async function start(t: TestContext, script: string[] = []) {
  for (;;) {
    const [server, port] = await occupyPort();
    await once(server.close(), "close");
    const emulator = startAt(port, t, script);
    const line = await emulator.errors(/board 3 is at|^error/);
    if (line?.includes("EADDRINUSE")) continue;
    assert.equal(line, `note: the console of board 3 is at ${HOST}:${port + 2}`);
    return emulator;
  }
}

function openConsole(port: number, t: TestContext) {
  const socket = connect(port, HOST);
  t.after(() => socket.destroy());
  const next = linesOf(socket);
  const ask = (line: string): Promise<string | undefined> => {
    socket.write(`${line}\n`);
    return next(/^(ok|error)/);
  };
  return { ask, next };
}

test("a program writes at one board and reads at another, in real time", async (t) => {
  const startedAt = performance.now();
  const { port, output } = await start(t);
  const [first, third] = [openConsole(port, t), openConsole(port + 2, t)];
  assert.equal(await first.ask("toggle"), "ok toggled");
  assert.equal(await third.ask("get"), "ok on");
  const emulatedS = Number.parseFloat((await output(/status LED was/)) ?? "");
  assert.ok(emulatedS * 1000 <= performance.now() - startedAt, "the boards are not ahead of real time");
});

test("a board that loses its power ends its connection, and a script ends the run", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "raftbare-listen-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const script = join(directory, "script");
  writeFileSync(script, 'expect 2 "ok toggled" within 1 h\nwait 100 ms\nkill 2\nexpect 1 "ok on" within 1 h');
  const { port, exit } = await start(t, [script]);
  const second = openConsole(port + 1, t);
  assert.equal(await second.ask("toggle"), "ok toggled");
  assert.equal(await second.next(/^never/), undefined);
  void openConsole(port, t).ask("get");
  assert.deepEqual(await exit, [0, null]);
});

test("a port that is in use is refused with the remedy", async (t) => {
  const [server, port] = await occupyPort();
  t.after(() => server.close());
  const { errors, exit } = startAt(port, t);
  assert.match((await errors(/^error/)) ?? "", /cannot listen on port \d+ .*pass another port to --listen/);
  assert.deepEqual(await exit, [2, null]);
});
