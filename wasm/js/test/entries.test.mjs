// The entries load in a bundle for a server. In one program, they share their classes and one instance of the module.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import test from "node:test";
import { entryNames, here, tool } from "./tools.mjs";

const bytes = readFileSync(fileURLToPath(import.meta.resolve("raftbare/raftbare_bg.wasm")));

test("a module that loads slowly does not take the memory of nodes that were made meanwhile", async () => {
  const { init } = await import("raftbare/init");
  let arrived;
  const loading = init(
    new Promise((resolve) => {
      arrived = resolve;
    }),
  );
  const { Node } = await import("raftbare");
  const node = Node.start(1n);
  node.createCluster([1n, 2n]);
  const before = `${node}`;
  arrived(bytes);
  await loading;
  const other = Node.start(7n);
  assert.deepEqual([`${node}`, other.id], [before, 7n]);
});

test("init says what it could not load, and can be tried again", async () => {
  const { Node, init } = await import("raftbare/init");
  const dev = await import("raftbare/dev"); // New nodes are of this module, until the other one is loaded.
  assert.equal(dev.Node, Node);
  await assert.rejects(init(new Response("", { status: 404, statusText: "Not Found" })), /404 Not Found/);
  await assert.rejects(init(Promise.resolve(new Response("<!doctype html>"))), WebAssembly.CompileError);
  await assert.rejects(init(new Uint8Array(8)), WebAssembly.CompileError);
  await init(Promise.resolve(new Response(bytes)));
  assert.equal(Node.start(3n).id, 3n);
});

test("require and import give the same classes, under every name", async () => {
  const require = createRequire(import.meta.url);
  const { Node } = await import("raftbare");
  for (const name of ["raftbare", "raftbare/inline", "raftbare/file", "raftbare/init", "raftbare/dev"]) {
    assert.equal((await import(name)).Node, Node, name);
    assert.equal(require(name).Node, Node, name);
  }
  assert.ok(require("raftbare/simulator").Node.prototype instanceof Node);
});

test("files that were imported by their paths are still there", async () => {
  const { Node } = await import("raftbare");
  assert.equal((await import("./node_modules/raftbare/dist/node.js")).Node, Node);
  assert.equal((await import("./node_modules/raftbare/dist/dev/node.js")).Node, Node);
  const { Cluster } = await import("raftbare/simulator");
  assert.equal((await import("./node_modules/raftbare/dist/simulator/node.js")).Cluster, Cluster);
});

test("each entry runs in a bundle for Node.js, without the package's files", async (t) => {
  const { build } = await tool("esbuild");
  assert.ok(entryNames().includes("raftbare/simulator"));
  for (const name of entryNames()) {
    await t.test(name, async () => {
      const entry = await import(name);
      const hasReadyNode = "Node" in entry && !("init" in entry);
      const contents = `
        import * as entry from "${name}";
        ${hasReadyNode ? "entry.Node.start(1n);" : ""}
        console.log(Object.keys(entry).sort().join());`;
      const stdin = { contents, resolveDir: here };
      for (const [format, file] of Object.entries({ esm: "server.mjs", cjs: "server.cjs" })) {
        const outfile = join(here, "bundles", file);
        await build({ stdin, outfile, format, bundle: true, platform: "node", logLevel: "error" });
        const output = execFileSync(process.execPath, [outfile], { encoding: "utf8", stdio: "pipe" });
        assert.equal(output.trim(), Object.keys(entry).join(), format);
      }
    });
  }
});
