// A benchmark, which `cargo xtask npm --measure` runs: a commit by three `Node`s and by liferaft, in Node.js and Chromium.
//
// node node-times.mjs [DIRECTORY...]
//
// Each directory holds another unpacked version of the package, which takes part in Node.js.
import { createRequire } from "node:module";
import { join, resolve } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { open } from "./browser.mjs";
import { LiferaftCluster, RaftbareCluster, compare } from "./node-clusters.mjs";
import { here, serve, tool } from "./tools.mjs";

const find = (directory, name) => createRequire(resolve(directory, "package.json")).resolve(name);
const liferaft = find(join(process.env.RAFTBARE_JS, "peers"), "@markwylde/liferaft");

test(`Node.js ${process.versions.node}: processor time, with the threads of the garbage collector`, async (t) => {
  const { default: Liferaft } = await import(pathToFileURL(liferaft));
  const contenders = [["liferaft", (isEncoded) => new LiferaftCluster(Liferaft, isEncoded)]];
  for (const directory of [here, ...process.argv.slice(2)]) {
    const api = await import(pathToFileURL(find(directory, "raftbare")));
    contenders.push([directory === here ? "Node" : directory, (isEncoded) => new RaftbareCluster(api, isEncoded)]);
  }
  const now = () => {
    const { user, system } = process.cpuUsage();
    return user + system;
  };
  for (const line of await compare(contenders, now)) t.diagnostic(line);
});

test("Chromium: elapsed time", async (t) => {
  const contents = `
    import Liferaft from ${JSON.stringify(liferaft)};
    import * as api from "raftbare/inline";
    import { LiferaftCluster, RaftbareCluster, compare } from "./node-clusters.mjs";
    const contenders = [
      ["liferaft", (isEncoded) => new LiferaftCluster(Liferaft, isEncoded)],
      ["Node", (isEncoded) => new RaftbareCluster(api, isEncoded)],
    ];
    globalThis.result = await compare(contenders, () => performance.now() * 1_000);`;
  const { build } = await tool("esbuild");
  const options = { bundle: true, write: false, format: "esm", define: { global: "globalThis" } };
  const { outputFiles } = await build({ stdin: { contents, resolveDir: here }, ...options });
  const pages = {
    "/index.html": `<!doctype html><script type="module" src="/main.js"></script>`,
    "/main.js": outputFiles[0].text,
    "/favicon.ico": "",
  };
  const { result, errors } = await open(`${await serve(t, here, { pages })}/index.html`);
  if (errors.length > 0) throw new Error(errors.join("\n"));
  for (const line of result) t.diagnostic(line);
});
