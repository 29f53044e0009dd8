// The example for React, Vue and Svelte: installed as its guide says, type-checked, built, and used in a browser.
// The rings are edited in its development server too, because it has the plugins for hot reload.
import assert from "node:assert/strict";
import { exec } from "node:child_process";
import { once } from "node:events";
import { cpSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import test, { before } from "node:test";
import { pathToFileURL } from "node:url";
import { Service, memory } from "raftbare/service";
import { folder, relay } from "raftbare/service/node";
import { newContext } from "./browser.mjs";
import { here, installed, manual, packed, serve, tool, until } from "./tools.mjs";

const COMPONENTS = { react: "react/App.tsx", vue: "vue/App.vue", svelte: "svelte/Seats.svelte" };
const root = join(here, "frameworks");
const read = (file) => readFileSync(join(root, file), "utf8");

/** Runs a command in the example's directory. Rejects with its output if it fails. */
function shell(command, variables = {}) {
  return new Promise((resolve, reject) => {
    exec(command, { cwd: root, env: { ...process.env, ...variables } }, (error, stdout) =>
      error ? reject(new Error(`${error.message}${stdout}`)) : resolve(),
    );
  });
}

/** Replaces a text in a file of the example. */
function edit(file, from, to) {
  assert.ok(read(file).includes(from), `${file} lacks ${from}`);
  writeFileSync(join(root, file), read(file).replace(from, to));
}

/** Opens the page of a framework, and collects its errors. */
async function visit(context, url, errors) {
  const page = await context.newPage();
  page.on("pageerror", (error) => errors.push(String(error)));
  await page.goto(url, { timeout: 120_000 });
  await shows(page, "[role=status]", /^ready/);
  return page;
}

/** Waits until the texts of the selected elements, joined by commas, match a pattern. */
async function shows(page, selector, pattern) {
  const texts = async () => (await page.locator(selector).allInnerTexts()).map((text) => text.trim()).join(", ");
  await until(async () => pattern.test(await texts())).catch(async () => assert.match(await texts(), pattern));
}

async function book(page, seat) {
  await page.getByLabel("Seat").fill(seat);
  await page.getByLabel("Name").fill("me");
  await page.getByRole("button", { name: "Book" }).click();
}

before(async () => {
  cpSync(join(process.env.RAFTBARE_JS, "examples/frameworks"), root, { recursive: true });
  await shell(`npm install --no-audit --no-fund --prefer-offline "${packed}"`);
});

test("the guide shows parts of the example", () => {
  const squeeze = (code) => code.replaceAll(/\s+/g, " ");
  const files = ["seats.ts", "counter.server.ts", "react/App.test.tsx", ...Object.values(COMPONENTS)];
  const sources = squeeze(files.map(read).join(""));
  const blocks = [...manual("guides/frameworks.md").matchAll(/^```tsx?\n(.*?)^```$/gms)];
  assert.ok(blocks.length >= 4);
  for (const [, code] of blocks) assert.ok(sources.includes(squeeze(code)), code);
});

test("the example passes its strict type check", () => shell("npm run check"));

test("the component test passes under Vitest and jsdom", () => shell("npm test"));

/** Adds a page that loads all three applications at once, as a router loads a layout and its page. */
function addLazyPage() {
  // Vue mounts on `#app`. The other two look that element up by its ID, and get new ones.
  const script = `
    document.getElementById = () => document.body.appendChild(document.createElement("main"));
    import("./react/main.tsx");
    import("./vue/main.ts");
    import("./svelte/main.ts");`;
  writeFileSync(
    join(root, "lazy.html"),
    `<!doctype html><main id="app"></main><script type="module">${script}</script>`,
  );
  edit("vite.config.ts", '"index.html",', '"index.html", "lazy.html",');
}

test("a built page shows its status, pending writes and rejections", async (t) => {
  const { WebSocketServer } = await tool("ws");
  const { machine } = await import(pathToFileURL(join(installed, "examples/seats.js")));
  const sockets = new WebSocketServer({ host: "127.0.0.1", port: 0 });
  t.after(() => sockets.close());
  await once(sockets, "listening");
  let reachable;
  sockets.on("connection", (socket, request) => (reachable ? reachable.connect(socket, request) : socket.terminate()));
  addLazyPage();
  await shell("npm run build", { VITE_RELAY: `ws://127.0.0.1:${sockets.address().port}` });
  const address = await serve(t, join(root, "dist"));

  await t.test("lazy components share the service", async (t) => {
    const page = await (await newContext(t)).newPage();
    const errors = [];
    page.on("pageerror", (error) => errors.push(String(error)));
    await page.goto(`${address}/lazy.html`);
    await until(async () => errors.length > 0 || (await page.locator("[role=status]").count()) === 3);
    assert.deepEqual(errors, []);
  });

  for (const name of Object.keys(COMPONENTS)) {
    await t.test(name, async (t) => {
      const transport = relay();
      const server = await Service.start({
        name: "seats",
        label: "server",
        voters: ["server"],
        store: memory(),
        transport,
        machine,
      });
      t.after(() => server.stop());
      await server.create();
      reachable = transport;
      const errors = [];
      const page = await visit(await newContext(t), `${address}/${name}/index.html`, errors);

      reachable = undefined;
      for (const socket of sockets.clients) socket.terminate();
      await shows(page, "[role=status]", /^offline; \w/);
      for (const seat of ["A1", "A2"]) await server.write({ seat, name: "server" });
      await book(page, "A1");
      await shows(page, "li", /^A1: me \(pending\)$/);
      await page.reload();
      await book(page, "A2");
      await book(page, "A3");
      await shows(page, "li", /^A1: me \(pending\), A2: me \(pending\), A3: me \(pending\)$/);

      reachable = transport;
      await shows(page, "[role=alert]", /^A2 is taken by server$/);
      await shows(page, "li", /A1: me \(A1 is taken by server\)/);
      await page.getByRole("button", { name: "Dismiss" }).first().click();
      await shows(page, "li", /^A1: server, A2: server, A3: me$/);
      assert.deepEqual(errors, []);
    });
  }
});

/** Starts the example's development server, which ends with the test. */
async function startVite(t, options = {}) {
  const { createServer } = await import(pathToFileURL(createRequire(join(root, "package.json")).resolve("vite")));
  // With the port 0, Vite fails if another process takes its choice first. From its default, it tries the next ports.
  const vite = await createServer({ root, logLevel: "error", server: { host: "127.0.0.1" }, ...options });
  t.after(() => vite.close());
  return vite.listen();
}

test("edits of a component and of `apply` take effect in three tabs without a reload", async (t) => {
  const vite = await startVite(t);
  const context = await newContext(t);
  const [pages, errors] = [[], []];
  for (const name of Object.keys(COMPONENTS))
    pages.push(await visit(context, `${vite.resolvedUrls.local[0]}${name}/`, errors));
  const allShow = (selector, pattern) => Promise.all(pages.map((page) => shows(page, selector, pattern)));
  await book(pages[0], "A1");
  await allShow("li", /^A1: me$/);
  for (const page of pages) page.on("load", () => errors.push(`${page.url()} has reloaded`));

  for (const file of Object.values(COMPONENTS)) edit(file, "Book a seat", "Choose a seat");
  await allShow("h1", /^Choose a seat$/);
  edit("seats.ts", "{ seat, name }]", "{ seat, name: name.toUpperCase() }]");
  edit("seats.ts", "undefined,\n});", "undefined,\n}).finally(() => Object.assign(globalThis, { isEdited: true }));");
  for (const page of pages) await until(() => page.evaluate(() => globalThis.isEdited));
  for (const [at, page] of pages.entries()) {
    await book(page, `B${at}`);
    await allShow("li", new RegExp(`^A1: me, .*B${at}: ME$`));
  }
  assert.deepEqual(errors, []);
});

/** Waits until the time of a framework's ring advances, and with it the end of the slider. */
async function expectPlaying(page, name) {
  const slider = page.locator(`#${name} input`);
  const start = Number(await slider.inputValue());
  await until(async () => Number(await slider.inputValue()) > start).catch(() => assert.fail(`${name} stands still`));
}

/** Firefox also reports React's `console.timeStamp("Hydrated")` as a message. */
const isHydrationProblem = (message) => /error|warn/.test(message.type()) && /hydrat/i.test(message.text());

test("the rings are rendered on a server, hydrate under StrictMode, and keep playing after edits", async (t) => {
  const RINGS = { react: "ring/example/Ring.jsx", vue: "ring/example/Ring.vue", svelte: "ring/example/Ring.svelte" };
  for (const file of ["hydrated.html", "hydrate.js", "render.js"])
    cpSync(join(here, "ring", file), join(root, "ring", file));
  cpSync(join(installed, "examples/ring"), join(root, "ring/example"), { recursive: true });
  // The page must close first: Vite cannot close while a page is loading.
  const page = await (await newContext(t)).newPage();
  const renderRings = {
    name: "render-rings",
    transformIndexHtml: (html) => html.replace("<!-- rings -->", rings),
  };
  const vite = await startVite(t, { plugins: [renderRings], optimizeDeps: { entries: ["ring/hydrated.html"] } });
  const { rings } = await vite.ssrLoadModule("/ring/render.js");
  assert.equal(rings.match(/class="follower"/g).length, 3 * 5);

  const errors = [];
  page.on("pageerror", (error) => errors.push(String(error)));
  page.on("console", (message) => isHydrationProblem(message) && errors.push(message.text()));
  await page.goto(`${vite.resolvedUrls.local[0]}ring/hydrated.html`);
  for (const name of Object.keys(RINGS)) await expectPlaying(page, name);
  page.on("load", () => errors.push("the page has reloaded"));

  for (const [name, file] of Object.entries(RINGS)) {
    edit(file, "Propose a command", "Propose");
    await shows(page, `#${name} button`, /^Propose$/);
    await expectPlaying(page, name);
  }
  // An edit of the script replaces the cluster.
  for (const [name, file] of Object.entries(RINGS)) {
    edit(file, "nodes: 5", "nodes: 3");
    await until(async () => (await page.locator(`#${name} g`).count()) === 3);
    await expectPlaying(page, name);
  }
  assert.deepEqual(errors, []);
});

test("two copies of a server's module share one service, which the first request starts", async (t) => {
  const directory = join(root, "counter");
  const { build } = await tool("esbuild");
  const bundle = async (name) => {
    const outfile = join(root, "dist", name);
    await build({
      entryPoints: [join(root, "counter.server.ts")],
      outfile,
      bundle: true,
      format: "esm",
      platform: "node",
    });
    return import(pathToFileURL(outfile));
  };
  const [page, route] = [await bundle("page.mjs"), await bundle("route.mjs")];
  // A server can change its working directory, even to one that each build deletes.
  process.env.COUNTER_DIR = "counter";
  assert.throws(() => page.getCounter(), /absolute path/);
  process.env.COUNTER_DIR = directory;
  assert.deepEqual([existsSync(directory), globalThis.counter], [false, undefined]);

  const machine = { initial: 0, apply: (sum, add) => sum + add };
  const earlierServer = await Service.start({ name: "counter", machine, store: folder(directory) });
  await earlierServer.write(1);
  await assert.rejects(page.getCounter(), /is in use/);
  await earlierServer.stop();

  const [first, second] = await Promise.all([page.getCounter(), route.getCounter()]);
  t.after(() => first.stop());
  assert.equal(first, second);
  assert.equal(await second.write(2), 3);
});
