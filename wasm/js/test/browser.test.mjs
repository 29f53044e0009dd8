// In a browser: plain module scripts, bundles of Vite, esbuild and rollup, workers; with a
// Content Security Policy that allows WebAssembly and nothing inline.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import * as api from "raftbare/simulator";
import { CSP, TIMEOUT, open } from "./browser.mjs";
import { here, serve, snippets, tool, until } from "./tools.mjs";

const document = (script) => `<!doctype html><meta charset="utf-8"><link rel="icon" href="data:,">${script}`;

test("a plain module script runs under a strict policy", { timeout: TIMEOUT }, async (t) => {
  const pages = {
    "/index.html": `<!doctype html><meta charset="utf-8"><title>plain</title><script type="module" src="/main.js"></script>`,
    "/favicon.ico": "",
    "/main.js": `
      import { Node, encodeMessage } from "./node_modules/raftbare/dist/web.js";
      import { init, Node as Same } from "./node_modules/raftbare/dist/init.js";
      import { Node as Inlined } from "./node_modules/raftbare/dist/inline.js";
      const node = Node.start(1n);
      node.createCluster([1n]);
      node.drainActions();
      globalThis.result = [node.role, Node === Same && Node === Inlined];`,
  };
  const address = await serve(t, here, { csp: CSP, pages });
  const { result, errors } = await open(`${address}/index.html`);
  assert.deepEqual([result, errors], [["leader", true], []]);
});

test("esbuild and rollup make classic scripts, which run in a page and in node", { timeout: TIMEOUT }, async (t) => {
  const { default: resolve } = await tool("@rollup/plugin-node-resolve");
  const { rollup } = await tool("rollup");
  const { build } = await tool("esbuild");
  const entry = join(here, "bundles/main.js");
  await build({ entryPoints: [entry], bundle: true, format: "iife", outfile: join(here, "bundles/esbuild.cjs") });
  const bundle = await rollup({ input: entry, plugins: [resolve()] });
  await bundle.write({ format: "iife", file: join(here, "bundles/rollup.cjs") });
  for (const name of ["esbuild", "rollup"]) {
    const file = `bundles/${name}.cjs`;
    assert.equal(execFileSync(process.execPath, [file], { cwd: here, encoding: "utf8" }), "leader true\n", name);
    const pages = { "/index.html": `<!doctype html><script src="/${file}"></script>`, "/favicon.ico": "" };
    const address = await serve(t, here, { csp: CSP, pages });
    const { result, errors } = await open(`${address}/index.html`);
    assert.deepEqual([result, errors], ["leader true", []], name);
  }
});

test("esbuild and rollup bundle the simulator without a copied file", { timeout: TIMEOUT }, async (t) => {
  const { default: resolve } = await tool("@rollup/plugin-node-resolve");
  const { rollup } = await tool("rollup");
  const { build } = await tool("esbuild");
  const entry = join(here, "bundles/simulator.js");
  await build({ entryPoints: [entry], bundle: true, format: "esm", outfile: join(here, "bundles/esbuild.js") });
  const bundle = await rollup({ input: entry, plugins: [resolve()] });
  await bundle.write({ format: "es", file: join(here, "bundles/rollup.js") });
  for (const name of ["esbuild", "rollup"]) {
    const pages = {
      "/index.html": `<!doctype html><script type="module" src="/bundles/${name}.js"></script>`,
      "/favicon.ico": "",
    };
    const { result, errors } = await open(`${await serve(t, here, { csp: CSP, pages })}/index.html`);
    assert.deepEqual([result, errors], [2, []], name);
  }
});

test("a module service worker runs a node", { timeout: TIMEOUT }, async (t) => {
  const pages = {
    "/index.html": `<!doctype html><script type="module" src="/main.js"></script>`,
    "/favicon.ico": "",
    "/main.js": `
      navigator.serviceWorker.onmessage = ({ data }) => { globalThis.result = data; };
      await navigator.serviceWorker.register("/worker.js", { type: "module" });
      (await navigator.serviceWorker.ready).active.postMessage("role");`,
    "/worker.js": `
      import { Node } from "./node_modules/raftbare/dist/inline.js";
      const node = Node.start(1n);
      node.createCluster([1n]);
      node.drainActions();
      onmessage = ({ source }) => source.postMessage(node.role);`,
  };
  const address = await serve(t, here, { csp: CSP, pages });
  const { result, errors } = await open(`${address}/index.html`);
  assert.deepEqual([result, errors], ["leader", []]);
});

/** Runs a module in a page, beside other `files`. Returns its `result`. */
async function resultOf(t, main, { csp, files } = {}) {
  const pages = { "/index.html": document('<script type="module" src="/main.js"></script>'), "/main.js": main };
  const { page } = await open(`${await serve(t, here, { csp, pages: { ...pages, ...files } })}/index.html`);
  await until(() => page.evaluate("globalThis.result !== undefined"));
  return page.evaluate("globalThis.result");
}

test("under a policy that forbids WebAssembly, each entry names the source to allow", {
  timeout: TIMEOUT,
}, async (t) => {
  const main = `
    const load = (entry) => import("./node_modules/raftbare/dist/" + entry);
    const { Service, memory, messagePort } = await load("service/api.js");
    const machine = { initial: 0, apply: (sum) => sum };
    const outcomes = await Promise.allSettled([
      ...["web.js", "inline.js", "simulator/web.js", "simulator/inline.js"].map(load),
      Service.start({ id: 1, firstNodes: [1], store: memory(), transport: messagePort({}), machine }),
      Service.start({ name: "sum", machine }),
    ]);
    globalThis.result = outcomes.map(({ reason }) => String(reason));`;
  const errors = await resultOf(t, main, { csp: "script-src 'self'" });
  for (const error of errors) assert.match(error, /CompileError: .*add 'wasm-unsafe-eval'/);
  for (const error of errors) assert.doesNotMatch(error, /'unsafe-eval'|store/);
});

for (const [entry, isImportedFirst] of [
  ["inline.js", false],
  ["simulator/inline.js", false],
  ["web.js", true],
]) {
  test(`two lazy modules can import ${entry}`, { timeout: TIMEOUT }, async (t) => {
    const path = `./node_modules/raftbare/dist/${entry}`;
    const lazy = `import { Node } from "${path}"; export const role = Node.start(1n).role;`;
    const main = `
      ${isImportedFirst ? `import "${path}";` : ""}
      const outcomes = await Promise.allSettled([import("./a.js"), import("./b.js")]);
      globalThis.result = outcomes.map(({ value, reason }) => value?.role ?? String(reason));`;
    assert.deepEqual(await resultOf(t, main, { files: { "/a.js": lazy, "/b.js": lazy } }), ["follower", "follower"]);
  });
}

test("the program with three nodes runs as pasted", { timeout: TIMEOUT }, async (t) => {
  const map = snippets("html").find((code) => code.includes("./main.js"));
  const first = snippets("js").find((code) => code.includes("createCluster"));
  const pages = {
    "/index.html": document(map.replace("./main.js", "/snippet.js")),
    "/snippet.js":
      `const log = console.log; console.log = (...all) => { globalThis.result = all; log(...all); };\n` +
      `await (async () => {})();\n${first.replace(/^import .*$/m, "")}`,
  };
  pages["/snippet.js"] = `${first.match(/^import .*$/m)[0]}\n${pages["/snippet.js"]}`;
  const address = await serve(t, here, { pages });
  const { result, errors } = await open(`${address}/index.html`);
  assert.deepEqual([result, errors], [["leader", "committed"], []]);
});

test("a Vite build runs under a strict policy, with the simulator and a worker", { timeout: TIMEOUT }, async (t) => {
  const { build } = await tool("vite");
  const outDir = join(here, "vite/dist");
  await build({
    root: join(here, "vite"),
    logLevel: "error",
    configFile: false,
    build: { outDir, emptyOutDir: true, assetsInlineLimit: 0, modulePreload: { polyfill: false } },
    worker: { format: "es" },
  });
  const modules = readdirSync(join(outDir, "assets")).filter((name) => name.endsWith(".wasm"));
  assert.ok(
    modules.some((name) => name.startsWith("raftbare_bg")),
    `${modules}`,
  );
  assert.ok(!modules.some((name) => name.startsWith("raftbare_dev")), `${modules}`);
  const address = await serve(t, outDir, { csp: CSP, pages: { "/favicon.ico": "" } });
  const { result, errors } = await open(`${address}/index.html`);
  const world = api.Simulation.rough(3n);
  world.run(2_000);
  const call = api.encodeMessage(api.parseMessage("1 t1 #1 RequestVoteCall last 0/1"));
  assert.deepEqual(errors, []);
  assert.deepEqual(result, { roles: ["leader", true], hash: `${world.traceHash}`, sum: 2, worker: [...call] });
});
