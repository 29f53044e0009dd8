// The script file, copied out of the package: in a page on disk, and in workers.
import assert from "node:assert/strict";
import { copyFileSync, mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { pathToFileURL } from "node:url";
import * as api from "raftbare/simulator";
import { CSP, TIMEOUT, newContext, open } from "./browser.mjs";
import { here, installed, serve, snippets } from "./tools.mjs";

const directory = mkdtempSync(join(here, "script-file-"));
copyFileSync(join(installed, "dist/raftbare.js"), join(directory, "raftbare.js"));

/** Uses the API. The script file must give the same result as the modules. */
function probe(raftbare) {
  const node = raftbare.Node.start(1n);
  node.createCluster([1n, 2n]);
  return {
    exports: Object.keys(raftbare).sort(),
    className: node.log.constructor.name,
    actions: node.drainActions().map((action) => raftbare.formatAction(action)),
    script: new raftbare.Cluster({ nodes: 3, seed: 7 }).runUntil(1_000_000).toScript(),
  };
}

test("the guide's page runs from disk", { timeout: TIMEOUT }, async (t) => {
  const html = snippets("html").find((code) => code.includes("const { RaftNode } = raftbare"));
  const file = join(directory, "page.html");
  writeFileSync(file, `${html}<script>globalThis.result = [node.role, (${probe})(raftbare)];</script>`);
  const { result, errors } = await open(pathToFileURL(file).href, await newContext(t));
  assert.deepEqual([result, errors], [["leader", probe(api)], []]);
});

test("the script runs in a browser that lacks the newest built-ins", { timeout: TIMEOUT }, async (t) => {
  const file = join(directory, "old-browser.html");
  writeFileSync(
    file,
    `<script>delete Uint8Array.fromBase64; delete Promise.withResolvers; delete JSON.rawJSON;</script>
    <script src="raftbare.js"></script>
    <script>globalThis.result = (${probe})(raftbare);</script>`,
  );
  const { result, errors } = await open(pathToFileURL(file).href, await newContext(t));
  assert.deepEqual([result, errors], [probe(api), []]);
});

for (const [type, load] of [
  ["classic", 'importScripts("raftbare.js")'],
  ["module", 'import "./raftbare.js"'],
]) {
  test(`a ${type} worker gets its first message, under a strict policy`, { timeout: TIMEOUT }, async (t) => {
    const pages = {
      "/index.html": '<!doctype html><script src="main.js"></script>',
      "/favicon.ico": "",
      "/main.js": `
        const worker = new Worker("worker.js", { type: "${type}" });
        worker.onmessage = ({ data }) => { globalThis.result = data; };
        worker.postMessage("probe");`,
      "/worker.js": `${load}; onmessage = () => postMessage((${probe})(raftbare));`,
    };
    const address = await serve(t, directory, { csp: CSP, pages });
    const { result, errors } = await open(`${address}/index.html`, await newContext(t));
    assert.deepEqual([result, errors], [probe(api), []]);
  });
}
