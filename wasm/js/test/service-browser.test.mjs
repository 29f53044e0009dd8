// Services in a browser, first those of `examples/list.html`, the tutorial and `examples/shared-list.html`.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { Service, memory } from "raftbare/service";
import { relay } from "raftbare/service/node";
import { CSP, TIMEOUT, newContext, open } from "./browser.mjs";
import { here, linkTool, manual, reservePorts, serve, tool, until } from "./tools.mjs";

/** Serves an example. Returns its text, and what `opener` returns. */
async function example(t, name, hash = "") {
  const html = readFileSync(join(process.env.RAFTBARE_JS, "examples", name), "utf8");
  const address = await serve(t, here, { pages: { [`/${name}`]: html, "/favicon.ico": "" } });
  return { html, ...opener(`${address}/${name}${hash}`) };
}

/** Returns a function that opens a URL in a browser, and the errors of all these pages. */
function opener(url) {
  const errors = [];
  const openIn = async (context) => {
    const page = await context.newPage();
    page.on("pageerror", (error) => errors.push(`${error}`));
    page.on("dialog", (dialog) => errors.push(dialog.message()));
    await page.goto(url);
    return page;
  };
  return { openIn, errors };
}

async function add(page, text) {
  await until(() => page.evaluate(() => document.querySelector("form").onsubmit !== null));
  await page.getByLabel("Text").fill(text);
  await page.getByRole("button").click();
}

/** Waits until all these pages show these lines. */
function show(pages, ...lines) {
  const shown = (page) => page.getByRole("listitem").allTextContents();
  return Promise.all(pages.map((page) => until(async () => `${await shown(page)}` === `${lines}`)));
}

test("the first example is short, and its list is in all tabs", { timeout: TIMEOUT }, async (t) => {
  const { html, openIn, errors } = await example(t, "list.html");
  assert.ok(html.split("\n").length < 30);
  const context = await newContext(t);
  const first = await openIn(context);
  await add(first, "milk");
  const second = await openIn(context);
  await add(second, "eggs");
  await show([first, second], "milk", "eggs");
  await first.close();
  await second.reload();
  await add(second, "rice");
  await show([second], "milk", "eggs", "rice");
  assert.deepEqual(errors, []);
});

test("the page of the tutorial behaves as its last steps say", { timeout: TIMEOUT }, async (t) => {
  const project = mkdtempSync(join(here, "tutorial-"));
  const www = join(project, "www");
  mkdirSync(www);
  for (const [, file, text] of manual("tutorials/page.md").matchAll(/^```\w+ title="(.+?)"\n(.*?)^```$/gms)) {
    writeFileSync(join(project, file), text);
  }
  const { build } = await tool("esbuild");
  await build({
    entryPoints: [join(project, "main.js")],
    bundle: true,
    format: "esm",
    outfile: join(www, "bundle.js"),
  });
  const { openIn, errors } = opener(`${await serve(t, www)}/index.html`);
  const context = await newContext(t);
  const first = await openIn(context);
  await add(first, "milk");
  const second = await openIn(context);
  await add(second, "milk");
  await add(second, "eggs");
  await show([first, second], "milk", "eggs");
  await first.close();
  await add(second, "rice");
  await show([second], "milk", "eggs", "rice");
  await second.close();
  await show([await openIn(context)], "milk", "eggs", "rice");
  assert.deepEqual(errors, []);
});

/** Starts the server of the second example. Returns it, a function that starts it again, and what `example` returns. */
async function sharedList(t) {
  const place = mkdtempSync(join(here, "relay-"));
  const [port] = await reservePorts(1);
  const program = readFileSync(join(process.env.RAFTBARE_JS, "examples/relay.mjs"), "utf8");
  writeFileSync(join(place, "relay.mjs"), program.replace("port: 8080", `port: ${port}`));
  linkTool("ws");
  const startServer = (...args) => {
    const server = spawn(process.execPath, ["relay.mjs", ...args], {
      cwd: place,
      stdio: ["ignore", "ignore", "inherit"],
    });
    t.after(() => server.kill());
    return server;
  };
  return { place, server: startServer("--create"), startServer, ...(await example(t, "shared-list.html", `#${port}`)) };
}

test("the second example goes on whoever leaves, and a newcomer can write at once", { timeout: TIMEOUT }, async (t) => {
  const { openIn, errors } = await sharedList(t);
  const items = [];
  const pages = [];
  const addFrom = async (page, text) => {
    items.push(text);
    await add(page, text);
    await show(pages, ...items);
  };
  const come = async (name) => {
    pages.push(await openIn(await newContext(t)));
    await addFrom(pages.at(-1), name);
  };
  for (const name of ["Ann", "Bob", "Dan"]) await come(name);
  await pages.splice(1, 1)[0].context().close();
  await come("Cem");
  while (pages.length > 0) {
    await addFrom(pages.at(-1), `${pages.length} left`);
    await pages.shift().context().close();
  }
  await come("Eve");
  assert.deepEqual(errors, []);
});

test("the second example shares its list between two browsers, also after a time offline", {
  timeout: TIMEOUT,
}, async (t) => {
  const { server, startServer, openIn, errors } = await sharedList(t);
  const pages = [await openIn(await newContext(t)), await openIn(await newContext(t))];
  await add(pages[0], "milk");
  await show(pages, "milk");

  server.kill();
  await once(server, "exit");
  await add(pages[1], "eggs");
  await show([pages[1]], "milk", "eggs (waiting)");
  await until(async () => (await pages[1].getByRole("status").textContent()) !== "");
  startServer();
  await show(pages, "milk", "eggs");
  assert.deepEqual(errors, []);
});

test("after a restore of its server, the second example keeps its list until the user joins again", {
  timeout: TIMEOUT,
}, async (t) => {
  const { place, server, startServer, openIn, errors } = await sharedList(t);
  const kill = (child) => child.kill() && once(child, "exit");
  const [rows, backup] = [join(place, "list/rows"), join(place, "backup")];
  const page = await openIn(await newContext(t));
  await add(page, "milk");
  await show([page], "milk");
  await kill(server);
  cpSync(rows, backup);
  const restarted = startServer();
  await add(page, "eggs");
  await show([page], "milk", "eggs");
  await kill(restarted);
  cpSync(backup, rows);
  // The page must not meet the restored server before that has other entries in place of the eggs.
  const context = page.context();
  await until(() => page.getByRole("status").textContent());
  await page.close();
  startServer();
  const other = await openIn(await newContext(t));
  for (const text of ["rice", "tea", "salt"]) await add(other, text);
  await show([other], "milk", "rice", "tea", "salt");

  const reopened = await openIn(context);
  const button = reopened.getByRole("button", { name: "join again" });
  await button.waitFor({ timeout: TIMEOUT });
  assert.match(await reopened.getByRole("status").textContent(), /has changes that its group has lost/);
  assert.deepEqual((await reopened.getByRole("listitem").allTextContents()).slice(0, 2), ["milk", "eggs"]);
  await button.click();
  await show([reopened], "milk", "rice", "tea", "salt");
  assert.deepEqual(errors, []);
});

test("a service runs under a strict policy, and in a page without https says what it needs", {
  timeout: TIMEOUT,
}, async (t) => {
  const pages = {
    "/index.html": `<!doctype html><script type="module" src="/main.js"></script>`,
    "/favicon.ico": "",
    "/main.js": `
      import { Service, indexedDb, memory, messagePort } from "./node_modules/raftbare/dist/service/api.js";
      const machine = { initial: 0, apply: (sum, add) => sum + add };
      const options = { id: 1, firstNodes: [1], store: memory(), transport: messagePort({}), machine };
      const sum = await (await Service.start(options)).write(2);
      Object.defineProperty(navigator, "locks", { value: undefined });
      const error = await Service.start({ ...options, store: indexedDb("sum") }).catch((error) => error.message);
      globalThis.result = [sum, error];`,
  };
  const address = await serve(t, here, { csp: CSP, pages });
  const { result, errors } = await open(`${address}/index.html`);
  assert.deepEqual([result[0], errors], [2, []]);
  assert.match(result[1], /https:\/\/ or localhost/);
});

test("tabs in the background are on time", { timeout: TIMEOUT }, async (t) => {
  const pages = {
    "/index.html": `<!doctype html><script type="module" src="/main.js"></script>`,
    "/favicon.ico": "",
    "/main.js": `
      import { Service, broadcastChannel, memory } from "./node_modules/raftbare/dist/service/api.js";
      Object.defineProperty(document, "hidden", { value: true });
      globalThis.setTimeout = () => 0; // The timers of this page never end.
      const machine = { initial: 0, apply: (sum, add) => sum + add };
      const nodes = await Promise.all([1, 2].map((id) => Service.start({
        id, firstNodes: [1, 2], store: memory(), transport: broadcastChannel("sum"), machine,
      })));
      globalThis.result = [await nodes[0].write(2), await nodes[1].write(3)];`,
  };
  const address = await serve(t, here, { csp: `${CSP} blob:`, pages });
  const { result, errors } = await open(`${address}/index.html`);
  assert.deepEqual([result, errors], [[2, 5], []]);
});

test("a page and a server share a state through WebSockets", { timeout: TIMEOUT }, async (t) => {
  const { WebSocketServer } = await tool("ws");
  const server = new WebSocketServer({ port: 0, host: "127.0.0.1" });
  await once(server, "listening");
  const transport = relay();
  server.on("connection", transport.connect);
  t.after(() => server.close());
  const machine = { initial: 0, apply: (sum, add) => sum + add };
  const node = await Service.start({ id: 1, firstNodes: [1, 2, 3], store: memory(), transport, machine });
  const pages = {
    "/index.html": `<!doctype html><script type="module" src="/main.js"></script>`,
    "/favicon.ico": "",
    "/main.js": `
      import { Service, memory, webSocket } from "./node_modules/raftbare/dist/service/api.js";
      const machine = { initial: 0, apply: (sum, add) => sum + add };
      const nodes = await Promise.all([2, 3].map((id) => Service.start({
        id, firstNodes: [1, 2, 3], store: memory(), transport: webSocket("ws://127.0.0.1:${server.address().port}"), machine,
      })));
      globalThis.result = [await nodes[0].write(2), await nodes[1].write(3)];`,
  };
  const address = await serve(t, here, { pages });
  const { result, errors } = await open(`${address}/index.html`);
  assert.deepEqual([result, errors], [[2, 5], []]);
  assert.equal(await node.write(4), 9);
  await node.stop();
});
