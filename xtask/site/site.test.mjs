// Uses the built site as a visitor without Rust would: from its front page, on a server that has it under a path.
import assert from "node:assert/strict";
import { exec } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { runInThisContext } from "node:vm";
import { chromium } from "playwright-core";

const directory = process.env.RAFTBARE_SITE ?? assert.fail("RAFTBARE_SITE is not set: run `cargo xtask site`");
const PREFIX = "/projects/raft/";

const server = createServer(async (request, response) => {
  try {
    const { pathname } = new URL(request.url ?? "", "http://127.0.0.1");
    assert.ok(pathname.startsWith(PREFIX));
    response.end(await readFile(join(directory, pathname.slice(PREFIX.length) || "index.html")));
  } catch {
    response.writeHead(404).end();
  }
});
await once(server.listen(0, "127.0.0.1").unref(), "listening");
const { port } = /** @type {import("node:net").AddressInfo} */ (server.address());
const site = `http://127.0.0.1:${port}${PREFIX}`;
const packageUrl = `${site}downloads/raftbare.tgz`;

/** @param {string} path */
async function download(path) {
  const response = await fetch(site + path);
  assert.ok(response.ok, `the site lacks ${path}`);
  return Buffer.from(await response.arrayBuffer());
}

test("the front page links to the visualizer and to each download, and the checksums match", async () => {
  const page = String(await download(""));
  assert.ok(page.includes('href="visualizer/index.html"'));
  const sums = [];
  for (const [, name] of page.matchAll(/href="downloads\/(raftbare[^"]+)"/g)) {
    const bytes = await download(`downloads/${name}`);
    sums.push(`${createHash("sha256").update(bytes).digest("hex")}  ${name}`);
  }
  const listed = String(await download("downloads/SHA256SUMS")).trimEnd();
  assert.deepEqual(sums.sort(), listed.split("\n").sort());
  assert.match(listed, /raftbare-pico-[\d.]+\.uf2/);
  assert.match(listed, /raftbare-pico-lights-[\d.]+\.uf2/);
});

test("npm installs the package from its address, and the README's program runs", async (context) => {
  const cwd = await mkdtemp(join(tmpdir(), "raftbare-site-"));
  context.after(() => rm(cwd, { recursive: true }));
  const readme = await readFile(new URL("../../README.md", import.meta.url), "utf8");
  const [, program] = readme.match(/^```js\n(.*?)^```$/ms) ?? assert.fail("the README has no JavaScript");
  await writeFile(join(cwd, "main.mjs"), program);
  await writeFile(join(cwd, "package.json"), "{}");
  const run = promisify(exec);
  // Without scripts, the installation cannot use the Rust of this machine.
  const flags = "--ignore-scripts --allow-remote=root --no-audit --noproxy=127.0.0.1 --cache=cache";
  await run(`npm install ${packageUrl} ${flags}`, { cwd });
  const { stdout } = await run("node main.mjs", { cwd });
  assert.match(stdout, /^committed$/m);
});

test("the script file runs a cluster", async () => {
  const program = `${await download("downloads/raftbare.js")}; new raftbare.Cluster().runUntil(2_000_000).leader`;
  assert.equal(typeof runInThisContext(program), "number");
});

test("the JavaScript API has each class under the name of its import", async () => {
  for (const name of ["raftbare.Node", "raftbare_service.Service", "raftbare_client.Client"]) {
    await download(`js-api/classes/${name}.html`);
  }
});

test("the visualizer knows where the manual is", async () => {
  const page = String(await download("visualizer/index.html"));
  assert.ok(page.includes('<link rel="help" href="../index.html" />'));
});

const executablePath = process.env.CHROMIUM;
const skip = executablePath === undefined && "Chromium is missing";

test("the manual's commands download the package, and need no checkout", { skip }, async (context) => {
  const browser = await chromium.launch({ executablePath });
  context.after(() => browser.close());
  const page = await browser.newPage();
  for (const path of ["index", "docs/guides/node-in-a-browser", "docs/guides/frameworks", "docs/tutorials/page"]) {
    await page.goto(`${site}${path}.html`);
    const commands = await page.locator("pre code", { hasText: "npm install ." }).first().innerText();
    assert.ok(commands.includes(`curl ${packageUrl} -o raftbare.tgz\n`), commands);
    assert.match(commands, /^npm install \.\/raftbare\.tgz/m);
    assert.doesNotMatch(commands, /raftbare\/(target|wasm)/);
  }
});
