// A client with slow links, refusals and restored clusters. The nodes and the clock are simulated.
import assert from "node:assert/strict";
import test from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { Client } from "raftbare/client";

const URLS = ["ws://127.0.0.1:1", "ws://127.0.0.1:2"];
const state = (index, value) => ({ state: { index, value } });

/** `answer(question, socket, id)` returns the reply of a node, or nothing. While the network is mute, no connection opens. */
function simulate(t, answer, network = { isMute: false }) {
  t.mock.timers.enable({ apis: ["setTimeout", "setInterval", "Date"] });
  t.mock.method(performance, "now", () => Date.now());
  const sockets = [];
  class WebSocket extends EventTarget {
    constructor(url) {
      super();
      this.url = url;
      sockets.push(this);
      queueMicrotask(() => network.isMute || this.emit("open"));
    }
    emit(type, fields) {
      this.dispatchEvent(Object.assign(new Event(type), fields));
    }
    send(text) {
      const { id, ask } = JSON.parse(text);
      const reply = answer(ask, this, id);
      if (reply) this.emit("message", { data: JSON.stringify({ id, reply }) });
    }
    close() {
      this.emit("close");
    }
  }
  /** Lets time pass until a promise is settled, for a minute at most. */
  const run = async (promise) => {
    let isSettled = false;
    void Promise.allSettled([promise]).then(() => {
      isSettled = true;
    });
    for (let ms = 0; ms < 60_000; ms += 50) {
      await turn();
      if (isSettled) return promise;
      t.mock.timers.tick(50);
    }
    throw new Error("the call has not ended");
  };
  const connect = async () => {
    const client = await run(Client.connect(URLS, { WebSocket, timeoutMs: 25_000 }));
    t.after(() => client.close());
    return client;
  };
  return { sockets, run, connect };
}

test("an answer whose parts keep arriving is not requested again", async (t) => {
  const { sockets, connect } = simulate(t, ({ read }, socket, id) => {
    if (!read) return;
    const parts = [...JSON.stringify({ id, reply: state(1, "+=") })].map((part) => `+${part}`);
    [...parts, "="].forEach((data, at) => setTimeout(() => socket.emit("message", { data }), 300 * at));
  });
  assert.equal((await connect()).state, "+=");
  assert.equal(sockets.length, 1);
});

test("slow nodes that send no parts get more time in each round", async (t) => {
  const { connect } = simulate(t, ({ read }, socket, id) => {
    if (read)
      setTimeout(() => socket.emit("message", { data: JSON.stringify({ id, reply: state(1, "late") }) }), 5_000);
  });
  assert.equal((await connect()).state, "late");
});

test("a long command gets time to arrive", async (t) => {
  const { sockets, run, connect } = simulate(t, ({ read, write }, socket, id) => {
    if (write) setTimeout(() => socket.emit("message", { data: JSON.stringify({ id, reply: { written: 1 } }) }), 8_000);
    return read && state(1, 0);
  });
  assert.equal(await run((await connect()).write("x".repeat(900_000))), 1);
  assert.equal(sockets.length, 1);
});

test("a refusal counts only if all nodes refuse", async (t) => {
  let refusing = URLS;
  const { connect } = simulate(t, ({ read }, socket) => {
    if (!refusing.some((url) => socket.url === `${url}/?explain`)) return read && state(1, "in");
    return socket.emit("close", { code: 1008, reason: "see `Builder::web`" });
  });
  await assert.rejects(connect(), { code: "invalid", message: /refuses the connection: see `Builder::web`/ });
  refusing = [URLS[0]];
  assert.equal((await connect()).state, "in");
});

test("a write of an unknown session is not repeated, and the next write begins a new session", async (t) => {
  const writes = [];
  const { run, connect } = simulate(t, ({ read, write }) => {
    if (write) return writes.push(write) === 2 ? { failed: "unknownSession" } : { written: write.command };
    return read && state(1, 0);
  });
  const client = await connect();
  await run(client.write("a"));
  await assert.rejects(run(client.write("b")), { code: "timed-out", message: /outcome of this command is unknown/ });
  await run(client.write("c"));
  // The machine sleeps for a day.
  const awakeMs = performance.now();
  performance.now.mock.mockImplementation(() => awakeMs);
  t.mock.timers.setTime(Date.now() + 86_400_000);
  await run(client.write("d"));
  assert.deepEqual(
    writes.map(({ command, number, openFrom }) => `${command}${number}${openFrom}`),
    ["a11", "b22", "c11", "d11"],
  );
  assert.equal(new Set(writes.map(({ session }) => session)).size, 3);
});

test("an open client follows a cluster whose state goes back", async (t) => {
  let now = state(9, "first");
  const { sockets, run, connect } = simulate(
    t,
    ({ read }) => read && (read.known < now.state.index ? now : { known: null }),
  );
  const client = await connect();
  const seen = [];
  client.subscribe((value) => seen.push(value));
  for (now of [state(9, "first"), state(9, "recovered"), state(4, "restored")]) {
    sockets.at(-1).close();
    await run(
      new Promise((resolve) => {
        setTimeout(resolve, 1_000);
      }),
    );
  }
  assert.deepEqual(seen, ["first", "recovered", "restored"]);
  now = state(2, "oldest");
  sockets.at(-1).close();
  assert.equal(await run(client.read()), "oldest");
});

test("the error has the reason of a node that is excluded", async (t) => {
  const { connect } = simulate(t, () => ({ failed: { excluded: "replace this node" } }));
  await assert.rejects(connect(), { code: "timed-out", message: /replace this node/ });
});

test("the status shows servers that vanish without a word, and their return", async (t) => {
  const network = { isMute: false };
  const { run, connect } = simulate(
    t,
    ({ read, end }) => !network.isMute && (end ? { known: null } : read && state(1, 0)),
    network,
  );
  const client = await connect();
  const [seen, states] = [[], []];
  client.subscribe((value) => states.push(value));
  client.watchStatus(({ isOnline, offline }) => seen.push(offline?.code ?? isOnline));
  const pass = (ms) =>
    run(
      new Promise((resolve) => {
        setTimeout(resolve, ms);
      }),
    );
  await pass(10_000);
  network.isMute = true;
  await pass(25_000);
  assert.match(client.status.offline.message, /the connection to 127.0.0.1:1, 127.0.0.1:2 is lost/);
  network.isMute = false;
  await pass(10_000);
  assert.deepEqual([seen, states], [[true, "lost", true], [0]]);
});

test("a server that sends no answers is named", async (t) => {
  const { connect } = simulate(t, (_, socket) => socket.emit("message", { data: new Uint8Array(26) }));
  await assert.rejects(connect(), { code: "timed-out", message: /is not a server for clients: check the address/ });
});
