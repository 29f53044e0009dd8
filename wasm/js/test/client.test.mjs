// Clients of servers: the nodes are processes of `core/server/examples/poll.rs`.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test, { after, before } from "node:test";
import { Client } from "raftbare/client";
import { TIMEOUT, browser } from "./browser.mjs";
import { Nodes } from "./nodes.mjs";
import { here, reservePorts, serve, until, webSocketClass } from "./tools.mjs";

const WebSocket = await webSocketClass();
const cleanups = [];
/** Stands for a test, in helpers whose servers all tests of this file share. */
const file = { after: (cleanup) => cleanups.push(cleanup) };
let nodes;
let first;
let urls;
/** The website whose pages the nodes know. */
let website;

before(
  async () => {
    const html = readFileSync(join(process.env.RAFTBARE_JS, "examples/poll.html"), "utf8");
    website = await serve(file, here, { pages: { "/poll.html": html, "/favicon.ico": "" } });
    [first] = await reservePorts(6);
    urls = [0, 1, 2].map((more) => `ws://127.0.0.1:${first + more}`);
    nodes = new Nodes(file, (id) => [process.env.RAFTBARE_POLL, `${id}`, `${first}`, website]);
    await nodes.start(1, 2, 3);
  },
  { timeout: TIMEOUT },
);

after(() => Promise.all(cleanups.map((cleanup) => cleanup())), { timeout: TIMEOUT });

test("a program writes, reads and watches, and each node can die", { timeout: TIMEOUT }, async () => {
  const poll = await Client.connect(urls, { WebSocket, timeoutMs: 60_000 });
  const other = await Client.connect(urls[2], { WebSocket, timeoutMs: 60_000 });
  const seen = [];
  const end = other.subscribe((votes) => seen.push(votes));
  assert.equal(await poll.write("yes"), 1);
  assert.equal(await poll.write("yes"), 2);
  assert.deepEqual(await other.read(), { yes: 2 });
  assert.equal(other.state, await other.read(), "the object stays the same");
  end();
  assert.deepEqual(seen.at(-1), { yes: 2 });

  // The client is connected with the first node. The others go on, and each vote counts once.
  for (const id of [1, 2]) {
    const votes = Array.from({ length: 20 }, () => poll.write("no"));
    await nodes.kill(id);
    await Promise.all(votes);
    await nodes.start(id);
  }
  assert.deepEqual(await poll.read(), { no: 40, yes: 2 });
  poll.close();
  other.close();
  await assert.rejects(poll.read(), { code: "stopped" });
});

test("queries are answered and watched without the state", { timeout: TIMEOUT }, async (t) => {
  const poll = await Client.connect(urls, { WebSocket, timeoutMs: 60_000, state: false });
  t.after(() => poll.close());
  assert.throws(() => poll.state, /use `query`/);
  const seen = [];
  poll.watchQuery("tea", (votes) => seen.push(votes));
  await until(() => seen.length === 1);
  await poll.write("coffee");
  await nodes.kill(1);
  await poll.write("tea");
  await nodes.start(1);
  assert.deepEqual([await poll.query("tea"), await poll.queryOld("tea")], [1, 1]);
  await until(() => seen.includes(1));
  assert.deepEqual(seen, [0, 1]);
  await assert.rejects(poll.query(7), { code: "invalid", message: /cannot read the query \(invalid type: integer/ });
  const error = await new Promise((resolve, reject) => {
    poll.watchQuery(7, reject, resolve);
  });
  assert.equal(error.code, "invalid");
});

test("wrong arguments and commands are refused", { timeout: TIMEOUT }, async () => {
  await assert.rejects(Client.connect([]), /needs the address of a node/);
  await assert.rejects(Client.connect("nowhere"), TypeError);
  await assert.rejects(Client.connect(urls, { WebSocket, timeoutMs: 0 }), RangeError);
  const closed = `ws://127.0.0.1:${first + 3}`; // Nodes answer here, and not to browsers.
  await assert.rejects(Client.connect(closed, { WebSocket, timeoutMs: 300 }), { code: "timed-out" });
  const poll = await Client.connect(urls, { WebSocket, timeoutMs: 60_000 });
  await assert.rejects(poll.write(7), {
    code: "invalid",
    message: /does not know such a command: invalid type: integer/,
  });
  await assert.rejects(
    poll.write(() => {}),
    Error,
  );
  poll.close();
});

test("a page of another origin learns why it is refused", { timeout: TIMEOUT }, async (t) => {
  const context = await browser.newContext();
  t.after(() => context.close());
  const page = await context.newPage();
  await page.goto(`${await serve(t, here, { pages: { "/empty.html": "<title>Empty</title>" } })}/empty.html`);
  const error = await page.evaluate(async (nodes) => {
    const { Client } = await import("/node_modules/raftbare/dist/client/api.js");
    return Client.connect(nodes).catch(({ message }) => message);
  }, urls);
  assert.match(error, /the origin of this page is not allowed/);
});

test("a page votes, and shows the votes of others", { timeout: TIMEOUT }, async (t) => {
  const context = await browser.newContext();
  t.after(() => context.close());
  const pages = [await context.newPage(), await context.newPage()];
  for (const page of pages) await page.goto(`${website}/poll.html#${first}`);
  const lines = (page) => page.getByRole("listitem").allTextContents();
  await pages[0].getByLabel("Answer").fill("perhaps");
  await pages[0].getByRole("button").click();
  for (const page of pages) await until(async () => (await lines(page)).includes("perhaps: 1"));
});
