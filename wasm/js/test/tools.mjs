// Helpers for the tests. These run in a folder of their own, where the packed file is
// installed, so that nothing of the source tree can help it.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { createReadStream, existsSync, readFileSync, statSync, symlinkSync } from "node:fs";
import http from "node:http";
import { createRequire } from "node:module";
import net from "node:net";
import { dirname, extname, join, posix } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL, fileURLToPath } from "node:url";
import { promisify } from "node:util";

export const here = dirname(fileURLToPath(import.meta.url));
export const installed = join(here, "node_modules/raftbare");
export const packed = process.env.RAFTBARE_PACKED;
export const scenarios = join(process.env.RAFTBARE_ROOT, "tests/scenarios");
const js = process.env.RAFTBARE_JS;
const require = createRequire(join(js, "package.json"));

/** The names under which a program imports the package's modules, such as `raftbare/simulator`. */
export function entryNames() {
  const { exports } = JSON.parse(readFileSync(join(installed, "package.json"), "utf8"));
  const paths = Object.keys(exports).filter((path) => !/\.(wasm|json)$/.test(path));
  return paths.map((path) => posix.join("raftbare", path));
}

/** A development dependency, of whichever kind of module it is. */
export async function tool(name) {
  const module = await import(pathToFileURL(require.resolve(name)));
  return { ...module.default, ...module };
}

/** The class that a user of this Node.js connects with: the built-in one if there is one, and otherwise that of ws. */
export async function webSocketClass() {
  return globalThis.WebSocket ?? (await tool("ws")).WebSocket;
}

/** Lets the programs of a test import a development dependency by its name. */
export function linkTool(name) {
  const place = join(here, "node_modules", name);
  try {
    symlinkSync(join(js, "node_modules", name), place, "junction");
  } catch (error) {
    if (error.code !== "EEXIST") throw error; // Another file of tests needs it, too.
  }
}

/** Runs the program of a development dependency; resolves to its exit code and output. */
export async function run(dependency, name, ...args) {
  const manifest = require.resolve(`${dependency}/package.json`);
  const { bin } = JSON.parse(readFileSync(manifest, "utf8"));
  const program = join(dirname(manifest), typeof bin === "string" ? bin : bin[name]);
  try {
    const { stdout, stderr } = await promisify(execFile)(process.execPath, [program, ...args], { cwd: here });
    return { code: 0, output: stdout + stderr };
  } catch (error) {
    return { code: error.code, output: `${error.stdout}${error.stderr}` };
  }
}

/** The folder of the type declarations of node, for the compiler. */
export const typeRoots = join(js, "node_modules/@types");

/** Reads a page of the manual. */
export const manual = (path) => readFileSync(join(process.env.RAFTBARE_ROOT, "docs", path), "utf8");

/** The text of the packed README, followed by the guides to this package. */
export function documentation() {
  const names = ["browsers", "node-in-a-browser", "node-js", "build-a-visualizer"];
  const guides = names.map((name) => manual(`guides/${name}.md`));
  return [readFileSync(join(installed, "README.md"), "utf8"), ...guides].join("\n");
}

/** The code blocks of {@link documentation} in this language, in order. */
export function snippets(language) {
  const blocks = [...documentation().matchAll(/^```(\w+)\n(.*?)^```$/gms)];
  return blocks.filter(([, of]) => of === language).map(([, , code]) => code);
}

const TYPES = {
  ".css": "text/css",
  ".html": "text/html",
  ".js": "text/javascript",
  ".mjs": "text/javascript",
  ".wasm": "application/wasm",
};

/** Serves a folder to a test, with a Content Security Policy if there is one. `pages` are files that are not on disk. */
export async function serve(test, folder, { csp, pages = {} } = {}) {
  const server = http.createServer((request, response) => {
    const path = posix.normalize(decodeURIComponent(new URL(request.url, "http://localhost").pathname));
    const file = join(folder, path);
    const headers = { "content-type": TYPES[extname(path)] ?? "application/octet-stream" };
    if (csp !== undefined) headers["content-security-policy"] = csp;
    if (path === "/clear-site-data") return response.writeHead(200, { "clear-site-data": '"storage"' }).end();
    if (path in pages) return response.writeHead(200, headers).end(pages[path]);
    if (!existsSync(file) || statSync(file).isDirectory()) return response.writeHead(404).end();
    response.writeHead(200, headers);
    createReadStream(file).pipe(response);
  });
  await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
  test.after(() => {
    server.closeAllConnections();
    server.close();
  });
  return `http://127.0.0.1:${server.address().port}`;
}

/** Listens on a port of 127.0.0.1. Returns `undefined` if the port is in use. */
function tryListen(port) {
  const server = net.createServer().listen(port, "127.0.0.1").unref();
  return once(server, "listening").then(
    () => server,
    () => undefined,
  );
}

/**
 * Returns `count` consecutive ports that no other test gets until this process ends, for examples that cannot use port 0.
 *
 * The protocol is that of `tests/kit/ports`: a process reserves a block of 100 ports by listening on its first port.
 * Operating systems give higher ports to outgoing connections.
 */
export async function reservePorts(count) {
  for (let first = 20_000; first < 32_000; first += 100) {
    if ((await tryListen(first)) === undefined) continue;
    const ports = Array.from({ length: count }, (_, at) => first + 1 + at);
    const probes = await Promise.all(ports.map(tryListen));
    await Promise.all(probes.map((probe) => probe && once(probe.close(), "close")));
    if (!probes.includes(undefined)) return ports;
  }
  throw new Error("no block of ports is free on 127.0.0.1");
}

/** Waits for a condition, and fails after two minutes. (Playwright's own method needs `unsafe-eval`.) */
export async function until(isSo) {
  const end = Date.now() + 120_000;
  while (!(await isSo())) {
    assert.ok(Date.now() < end, `waited in vain: ${isSo}`);
    await sleep(20);
  }
}

/** A cluster in memory: what every test begins with. */
export function cluster(Node, ids = [1n, 2n, 3n]) {
  const nodes = new Map(ids.map((id) => [id, Node.start(id)]));
  const network = [];
  const run = () => {
    for (;;) {
      for (const node of nodes.values()) {
        for (const action of node.drainActions()) {
          if (action.type === "broadcastMessage") network.push(...node.peers.map((to) => [to, action.message]));
          if (action.type === "sendMessage") network.push([action.to, action.message]);
        }
      }
      const next = network.shift();
      if (next === undefined) return;
      nodes.get(next[0])?.handleMessage(next[1]);
    }
  };
  const leader = nodes.get(ids[0]);
  leader.createCluster(ids);
  run();
  return { nodes, leader, run };
}
