// The parts of `raftbare/service` for Node.js: folders, WebSockets with a relay, and ports.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, mkdirSync, mkdtempSync, readFileSync, renameSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { MessageChannel } from "node:worker_threads";
import { gunzipSync } from "node:zlib";
import { Service, indexedDb, memory, messagePort, webSocket } from "raftbare/service";
import { folder, relay } from "raftbare/service/node";
import { here, linkTool, reservePorts, until, webSocketClass } from "./tools.mjs";

const TIMEOUT = 120_000;
const list = { initial: [], apply: (items, text) => [...items, text] };
const bytes = (...values) => Uint8Array.from(values);
const newFolder = () => mkdtempSync(join(here, "folder-"));

test("a folder keeps rows, and drops what a crash has cut short", { timeout: TIMEOUT }, async () => {
  const path = join(newFolder(), "new/one");
  const file = join(path, "rows");
  const store = folder(path);
  assert.deepEqual(await store.open(), new Map());
  await store.write(
    new Map([
      [-3, bytes(1)],
      [1, bytes(2, 3)],
      [2, bytes()],
    ]),
  );
  await store.write(
    new Map([
      [1, undefined],
      [2, bytes(4)],
      [3, bytes(5)],
    ]),
  );
  await store.close();
  const rows = new Map([
    [-3, bytes(1)],
    [2, bytes(4)],
    [3, bytes(5)],
  ]);
  const whole = readFileSync(file);

  // Wherever the last write ends, the first one is there.
  const { length } = whole;
  for (const end of [length - 1, length - 30, length - 60]) {
    writeFileSync(file, whole.subarray(0, end));
    assert.deepEqual(
      await store.open(),
      new Map([
        [-3, bytes(1)],
        [1, bytes(2, 3)],
        [2, bytes()],
      ]),
    );
    await store.close();
  }
  writeFileSync(file, whole);
  appendFileSync(file, Buffer.alloc(100)); // A file can grow before its content arrives.
  assert.deepEqual(await store.open(), rows);
  await store.write(new Map([[4, bytes(6)]]));
  await store.close();
  assert.deepEqual(await store.open(), new Map([...rows, [4, bytes(6)]]));
  await store.close();

  const damaged = Buffer.from(whole);
  damaged[20] ^= 1;
  const other = newFolder();
  writeFileSync(join(other, "rows"), damaged);
  await assert.rejects(folder(other).open(), /rows is damaged at byte 0\. Leave this node off/);
});

test("a damaged length is not taken for a torn write, which would drop acknowledged rows", {
  timeout: TIMEOUT,
}, async () => {
  const path = newFolder();
  const [file, store] = [join(path, "rows"), folder(path)];
  await store.open();
  const starts = [];
  for (const key of [1, 2, 3]) {
    starts.push(statSync(file).size);
    await store.write(new Map([[key, bytes(key)]]));
  }
  await store.close();
  const whole = readFileSync(file);
  for (const start of starts) {
    const damaged = Buffer.from(whole);
    damaged[start + 7] ^= 1;
    writeFileSync(file, damaged);
    await assert.rejects(store.open(), new RegExp(`rows is damaged at byte ${start}\\.`));
    assert.deepEqual(readFileSync(file), damaged);
  }
});

test("a folder does not grow forever", { timeout: TIMEOUT }, async () => {
  const path = newFolder();
  const store = folder(path);
  await store.open();
  const row = new Uint8Array(100_000);
  for (let round = 0; round < 40; round += 1) await store.write(new Map([[0, row.fill(round)]]));
  assert.ok(statSync(join(path, "rows")).size < 1_500_000);
  await store.close();
  assert.deepEqual(await store.open(), new Map([[0, row]]));
  await store.close();
});

test("nodes behind a relay share a list with its server, which is killed and comes back", {
  timeout: TIMEOUT,
}, async (t) => {
  linkTool("ws");
  const WebSocket = await webSocketClass();
  const [port] = await reservePorts(1);
  const place = newFolder();
  const program = readFileSync(join(process.env.RAFTBARE_JS, "examples/relay.mjs"), "utf8");
  writeFileSync(join(place, "relay.mjs"), program.replace("port: 8080", `port: ${port}`));
  let printed = "";
  const start = (...args) => {
    const server = spawn(process.execPath, ["relay.mjs", ...args], {
      cwd: place,
      stdio: ["ignore", "pipe", "inherit"],
    });
    server.stdout.on("data", (data) => {
      printed += data;
    });
    t.after(() => server.kill("SIGKILL"));
    return server;
  };
  const server = start("--create");
  const open = () =>
    Service.start({
      name: "list",
      store: memory(),
      transport: webSocket(`ws://127.0.0.1:${port}`, { WebSocket }),
      machine: list,
    });
  const nodes = [await open(), await open()];
  t.after(() => Promise.all(nodes.map((node) => node.stop())));
  assert.deepEqual(await nodes[0].write("milk"), ["milk"]);
  assert.deepEqual(await nodes[1].write("eggs"), ["milk", "eggs"]);
  await until(() => printed.includes("milk, eggs"));
  server.kill("SIGKILL");
  await once(server, "exit");
  printed = "";
  await until(() => nodes.every(({ status }) => status.condition === "offline"));
  assert.match(nodes[0].status.problems.join(), /the connection to 127.0.0.1:\d+ is lost/);
  const written = nodes[0].write("rice");
  const restarted = start();
  await written;
  await until(() => printed.includes("milk, eggs, rice"));

  // Without its volume, the server creates no second cluster. It gets the list back after a recovery.
  restarted.kill("SIGKILL");
  await once(restarted, "exit");
  renameSync(join(place, "list"), join(place, "unmounted"));
  printed = "";
  start();
  await until(() => nodes[0].status.condition === "no-majority");
  assert.equal(nodes[0].status.seesOtherCluster, false);
  await nodes[0].recover();
  await until(() => printed.includes("milk, eggs, rice"));
});

test("ports connect nodes", { timeout: TIMEOUT }, async () => {
  const ports = { 1: {}, 2: {}, 3: {} };
  for (const [a, b] of [
    [1, 2],
    [1, 3],
    [2, 3],
  ]) {
    const { port1, port2 } = new MessageChannel();
    [ports[a][b], ports[b][a]] = [port1, port2];
  }
  const nodes = await Promise.all(
    [1, 2, 3].map((id) =>
      Service.start({
        id,
        firstNodes: [1, 2, 3],
        store: memory(),
        transport: messagePort(ports[id]),
        machine: list,
      }),
    ),
  );
  await until(() => nodes.every(({ status }) => status.leader !== undefined));
  await nodes[2].write("milk");
  await until(() => nodes.every(({ state }) => `${state}` === "milk"));
  await Promise.all(nodes.map((node) => node.stop()));
  Object.values(ports)
    .flatMap(Object.values)
    .forEach((port) => port.close());
});

test("stores and transports say what is wrong", () => {
  assert.throws(() => folder(1), /path must be a string, got the number 1/);
  assert.throws(() => webSocket("list"), /Invalid URL/);
  assert.throws(() => messagePort({ 2: 3 }), /ports\[2\] must be a MessagePort, got the number 3/);
  assert.throws(() => relay().connect({}), /connect needs a WebSocket, got an object/);
  const transport = relay();
  transport.listen(() => {});
  assert.throws(() => transport.listen(() => {}), /a node uses this relay already/);
});

test("a store of version 0.1.2 opens whole, and goes on", { timeout: TIMEOUT }, async () => {
  const released = join(process.env.RAFTBARE_ROOT, "tests/released/0.1.2/npm/folder");
  const path = join(newFolder(), "store");
  mkdirSync(path);
  writeFileSync(join(path, "rows"), gunzipSync(readFileSync(`${released}.rows.gz`)));
  const expected = JSON.parse(readFileSync(`${released}.txt`, "utf8"));
  const machine = { initial: [], apply: (items, text) => [...items, text].slice(-9) };
  const { port1 } = new MessageChannel();
  const start = () =>
    Service.start({ id: 1, firstNodes: [1], store: folder(path), transport: messagePort({ 2: port1 }), machine });
  const first = await start();
  assert.deepEqual(await first.read(), expected);
  const next = [...expected.slice(1), "one more"];
  assert.deepEqual(await first.write("one more"), next);
  await first.stop();
  const second = await start();
  assert.deepEqual(await second.read(), next);
  await second.stop();
  port1.close();
});

for (const kept of ["0.1.2/npm/folder", "0.1.4/npm/member"]) {
  test(`a program with a name goes on with the store ${kept}`, { timeout: TIMEOUT }, async () => {
    const released = join(process.env.RAFTBARE_ROOT, "tests/released", kept);
    const path = join(newFolder(), "store");
    mkdirSync(path);
    writeFileSync(join(path, "rows"), gunzipSync(readFileSync(`${released}.rows.gz`)));
    let expected = JSON.parse(readFileSync(`${released}.txt`, "utf8"));
    const machine = { initial: [], apply: (items, text) => [...items, text].slice(-9) };
    for (const text of ["one more", "after a restart"]) {
      const service = await Service.start({ name: "list", store: folder(path), machine });
      assert.deepEqual(await service.read(), expected);
      expected = machine.apply(expected, text);
      assert.deepEqual(await service.write(text), expected);
      await service.stop();
    }
  });
}

test("a store of version 0.1.4 with an agreed version opens whole, and is upgraded", { timeout: TIMEOUT }, async () => {
  const released = join(process.env.RAFTBARE_ROOT, "tests/released/0.1.4/npm/versioned");
  const path = newFolder();
  writeFileSync(join(path, "rows"), gunzipSync(readFileSync(`${released}.rows.gz`)));
  let expected = JSON.parse(readFileSync(`${released}.txt`, "utf8"));
  const apply = (items, text, { version }) => [...items, `${text}/${version}`].slice(-9);
  for (const version of [2, 3]) {
    const machine = { version, needsVersion: () => 1, initial: [], apply };
    const service = await Service.start({ name: "list", store: folder(path), machine });
    assert.deepEqual(await service.read(), expected);
    await until(() => service.status.version === version);
    expected = apply(expected, "one more", { version });
    assert.deepEqual(await service.write("one more"), expected);
    await service.stop();
  }
});

test("`await using` stops a service, so that the next one can open its folder", { timeout: TIMEOUT }, async () => {
  const path = newFolder();
  const write = async (text) => {
    await using service = await Service.start({ name: "list", store: folder(path), machine: list });
    return await service.write(text);
  };
  await write("milk");
  assert.deepEqual(await write("eggs"), ["milk", "eggs"]);
});

test("`indexedDb` says that it needs a browser", async () => {
  const started = Service.start({ name: "list", store: indexedDb("list"), machine: list });
  await assert.rejects(started, /indexedDb\(\) needs a browser: in Node\.js, use folder/);
});
