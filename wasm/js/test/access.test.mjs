// Who may connect to `relay` and `clients`. Foreign names occur only in headers: each connection goes to the test's server.
import assert from "node:assert/strict";
import { describe, mock, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { webSocket } from "raftbare/service";
import { clients, relay } from "raftbare/service/node";
import { WebSocket, connect, listen, start } from "./sockets.mjs";
import { until } from "./tools.mjs";

const warn = mock.method(console, "warn", () => {});
const error = mock.method(console, "error", () => {});

const hasWarned = (pattern) => warn.mock.calls.some((call) => pattern.test(call.arguments[0]));

const NO_ALLOW = /refuses the connection: .*only localhost.*must pass `allow`/;

/** Returns a `WebSocket` class that sends these headers. */
const sending = (headers) =>
  class extends WebSocket {
    constructor(url) {
      super(url, { headers });
    }
  };

/** Each function starts a server with these options, and writes to it with these headers. It rejects with a refusal. */
const WAYS = {
  async relay(t, options, headers, take = (server) => server.connect) {
    const transport = relay(options);
    const url = await listen(t, take(transport));
    const page = await start(t, { transport: webSocket(url, { WebSocket: sending(headers) }) });
    const server = await start(t, { transport });
    await server.create();
    page.write("milk").catch(() => {});
    const refusal = () => page.status.problems.find((problem) => problem.includes("refuses"));
    await until(() => refusal() !== undefined || server.state.length > 0);
    if (server.state.length === 0) throw new Error(refusal());
  },
  async clients(t, options, headers, take = (server) => server.connect) {
    const url = await listen(t, take(clients(await start(t), options)));
    await (await connect(t, url, { WebSocket: sending(headers) })).write("milk");
  },
};

const LOCAL = {
  "a program": {},
  "a page from localhost": { origin: "http://localhost:5173" },
  "a page from a subdomain of localhost": { origin: "http://app.localhost:5173" },
  "a page from [::1]": { origin: "http://[::1]:5173" },
};
const FOREIGN = {
  "another website": { origin: "https://other.example" },
  "a website whose name begins like this machine's": { origin: "http://localhost.other.example" },
  "a sandboxed frame": { origin: "null" },
  "a website whose name resolves to this machine": { host: "other.example" },
  "a program behind a proxy": { "x-forwarded-for": "192.0.2.7" },
  "a phone behind Vite's proxy": { origin: "http://192.0.2.20:5173", host: "192.0.2.20:5173" },
};

for (const [name, write] of Object.entries(WAYS)) {
  describe(name, { concurrency: true, timeout: 120_000 }, () => {
    for (const [who, headers] of Object.entries(LOCAL)) test(`admits ${who}`, (t) => write(t, {}, headers));

    for (const [who, headers] of Object.entries(FOREIGN)) {
      test(`refuses ${who}, unless it has \`allow\``, async (t) => {
        await assert.rejects(write(t, {}, headers), NO_ALLOW);
        await write(t, { allow: () => true }, headers);
      });
    }

    test("refuses another machine", async (t) => {
      const fromElsewhere = (server) => (socket) =>
        server.connect(socket, { headers: {}, socket: { remoteAddress: "192.0.2.7" } });
      await assert.rejects(write(t, {}, {}, fromElsewhere), NO_ALLOW);
    });

    test("refuses a connection without its request, and keeps running", async (t) => {
      const withoutRequest = (server) => (socket) => server.connect(socket);
      await assert.rejects(write(t, {}, {}, withoutRequest), /must call connect\(socket, request\)/);
    });

    test("loses no message while an async `allow` decides", (t) => write(t, { allow: () => sleep(200, true) }, {}));

    test("refuses even this machine if `allow` does not say `true`", async (t) => {
      const fail = () => assert.fail("no database");
      const refuse = (allow) => assert.rejects(write(t, { allow }, {}), /refuses the connection: sign in again/);
      await Promise.all([() => false, async () => false, () => "yes", fail, async () => fail()].map(refuse));
      assert.match(error.mock.calls[0].arguments.join(), /`allow` has failed.*no database/);
      assert.ok(hasWarned(/`allow` has returned .*return `true`/));
    });
  });
}

test("a server says that its peer refuses it, and no refusal shows a token", async (t) => {
  const url = `${await listen(t, relay({ allow: () => false }).connect)}/?token=secret`;
  await start(t, { transport: relay({ others: [url], WebSocket }) });
  await until(() => hasWarned(/refuses the connection: sign in again.*`others`.*`allow`/));
  await assert.rejects(connect(t, url), ({ message }) => /refuses/.test(message) && !message.includes("secret"));
  assert.ok(!hasWarned(/secret/));
});

test("a relay whose peers are on other machines needs `allow` at its start", () => {
  // Without `listen`, a relay connects to nobody.
  const options = { others: ["ws://127.0.0.1:8082", "ws://192.0.2.2:8082"], WebSocket };
  assert.throws(() => relay(options), /on other machines needs `allow`/);
  relay({ ...options, allow: () => true });
  assert.throws(() => relay({ allow: true }), /allow must be a function/);
});
