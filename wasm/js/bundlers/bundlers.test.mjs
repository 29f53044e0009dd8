// Each tool builds or serves the same program without any configuration; then it runs, in Chromium or in node.
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import test from "node:test";
import { promisify } from "node:util";
import { CSP, TIMEOUT, open } from "./browser.mjs";
import { entryNames, here, installed, serve, until } from "./tools.mjs";

const main = join(here, "main.js");
const EXPECTED = "leader true 3";
const require = createRequire(import.meta.url);
/** No tool reports that it was used. */
const env = { ...process.env, NEXT_TELEMETRY_DISABLED: "1", DO_NOT_TRACK: "1" };

/** The file that the command of a package starts. */
function program(name) {
  const manifest = join(here, "node_modules", name, "package.json");
  const { bin, version } = JSON.parse(readFileSync(manifest, "utf8"));
  return { file: join(dirname(manifest), typeof bin === "string" ? bin : bin[name]), version };
}

/** Runs a program to its end; returns what it has written. */
async function run(file, ...args) {
  const { stdout } = await promisify(execFile)(file, args, { cwd: here, env });
  return stdout.trim();
}

/** A test that names the version of the tool. */
function tool(name, what, steps) {
  test(`${name} ${program(name).version}: ${what}`, steps);
}

/** Serves a built page under a strict policy, and expects what the program finds. */
async function expectPage(t, folder) {
  await expectAt(`${await serve(t, join(here, folder), { csp: `${CSP}; img-src data:` })}/index.html`);
}

async function expectAt(address) {
  const { result, errors } = await open(address);
  assert.deepEqual([result, errors], [EXPECTED, []]);
}

/** A page with a classic script that a bundler has made. */
async function expectScript(t, file) {
  const pages = { "/index.html": `<!doctype html><script src="/${file}"></script>`, "/favicon.ico": "" };
  const address = await serve(t, here, { csp: CSP, pages });
  await expectAt(`${address}/index.html`);
}

test(`node ${process.versions.node}: import and require`, async () => {
  assert.equal(await run(process.execPath, main), EXPECTED);
  assert.equal(
    await run(process.execPath, "--input-type=commonjs", "-e", `console.log(require("raftbare").Node.start(1n).role)`),
    "follower",
  );
});

tool("esbuild", "classic script", async (t) => {
  const { build } = await import("esbuild");
  await build({ entryPoints: [main], bundle: true, format: "iife", outfile: join(here, "dist/esbuild.js") });
  await expectScript(t, "dist/esbuild.js");
});

tool("rollup", "classic script", async (t) => {
  const [{ rollup }, { default: resolve }] = [await import("rollup"), await import("@rollup/plugin-node-resolve")];
  const bundle = await rollup({ input: main, plugins: [resolve()] });
  await bundle.write({ format: "iife", file: join(here, "dist/rollup.js") });
  await expectScript(t, "dist/rollup.js");
});

tool("webpack", "page and server", async (t) => {
  const { default: webpack } = await import("webpack");
  for (const target of ["web", "node"]) {
    const output = { path: join(here, "dist"), filename: `webpack-${target}.cjs` };
    const stats = await promisify(webpack)({ mode: "production", target, entry: main, output });
    assert.deepEqual(stats.toJson({ errors: true, warnings: true }).errors, []);
  }
  await expectScript(t, "dist/webpack-web.cjs");
  assert.equal(await run(process.execPath, "dist/webpack-node.cjs"), EXPECTED);
});

for (const name of ["vite7", "vite"]) {
  test(`vite ${require(`${name}/package.json`).version}: build and development server`, async (t) => {
    const { build, createServer } = await import(name);
    const shared = { root: here, configFile: false, logLevel: "error", cacheDir: join(here, `dist/${name}-cache`) };
    await build({ ...shared, build: { outDir: `dist/${name}`, modulePreload: { polyfill: false } } });
    await expectPage(t, `dist/${name}`);
    const server = await createServer({ ...shared, server: { host: "127.0.0.1", port: 0, watch: null } });
    t.after(() => server.close());
    await server.listen();
    await expectAt(`http://127.0.0.1:${server.httpServer.address().port}/index.html`);
  });
}

tool("parcel", "page", async (t) => {
  const [out, cache] = ["dist/parcel", "dist/parcel-cache"];
  await run(process.execPath, program("parcel").file, "build", "index.html", "--dist-dir", out, "--cache-dir", cache);
  await expectPage(t, out);
});

tool("next", "server and client components", async (t) => {
  const { file } = program("next");
  const browserEntries = entryNames().filter((name) => !name.endsWith("/node"));
  const exports = browserEntries.map((name, at) => `export * as entry${at} from "${name}";\n`);
  writeFileSync(join(here, "next/app/entries.js"), exports.join(""));
  cpSync(join(installed, "examples/ring"), join(here, "next/app/ring"), { recursive: true });
  await run(process.execPath, file, "build", "next");
  const html = readFileSync(join(here, "next/.next/server/app/index.html"), "utf8");
  assert.match(html, /<p id="server">leader<\/p>/);
  assert.match(html, new RegExp(`<p id="entries">${browserEntries.length}</p><div class="raft-ring">`));
  const server = spawn(process.execPath, [file, "start", "next", "-H", "127.0.0.1", "-p", "0"], { cwd: here, env });
  t.after(() => server.kill());
  let output = "";
  server.stdout.on("data", (data) => {
    output += data;
  });
  await until(() => /127\.0\.0\.1:\d+/.test(output));
  const { page, result, errors } = await open(`http://${output.match(/127\.0\.0\.1:\d+/)[0]}/`);
  await page.locator(".raft-ring .leader").waitFor({ state: "attached", timeout: TIMEOUT });
  assert.deepEqual([result, errors], ["leader", []]);
});

tool("bun", "run, and build for a server", async () => {
  const { file } = program("bun");
  assert.equal(await run(file, main), EXPECTED);
  await run(file, "build", main, "--target=bun", "--outfile=dist/bun.js");
  assert.equal(await run(file, "dist/bun.js"), EXPECTED);
});

test(`vue ${require("@vue/reactivity/package.json").version}: a ref holds a node`, async () => {
  const [{ ref }, { Node }] = [await import("@vue/reactivity"), await import("raftbare")];
  assert.equal(ref(Node.start(1n)).value.role, "follower");
  assert.equal(`${ref({ log: Node.start(1n).log }).value.log.entries}`, "0/0[]");
});
