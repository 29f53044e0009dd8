// Services in one process, with a simulated clock and seeded random numbers: each run is the same.
import { Service, memory } from "raftbare/service";
import { randomFrom } from "./random.mjs";

export { randomFrom };

let nowMs = 0;
let timers = [];

Object.defineProperty(performance, "now", { configurable: true, value: () => nowMs });
/** Milliseconds for which all programs were closed. They count for the date only. */
let sleptMs = 0;
Date.now = () => Date.UTC(2030, 0) + nowMs + sleptMs;

/** Lets the date jump. */
export function sleep(waitMs) {
  sleptMs += waitMs;
}

/** Lets time pass in which no timer can fire, as slow code does. */
export function work(spentMs) {
  nowMs += spentMs;
}

globalThis.setTimeout = (run, waitMs = 0, ...args) => {
  const timer = { atMs: nowMs + Math.max(waitMs, 1), run: () => run(...args) };
  timers.push(timer);
  return timer;
};
globalThis.clearTimeout = (timer) => {
  timers = timers.filter((it) => it !== timer);
};

/** Lets everything happen that needs no time. */
const settle = () =>
  new Promise((resolve) => {
    setImmediate(resolve);
  });

/** Lets time pass until a condition holds. */
export async function until(isSo, limitMs = 60_000) {
  const endMs = nowMs + limitMs;
  await settle();
  while (!isSo()) {
    if (nowMs > endMs) throw new Error(`waited in vain: ${isSo}`);
    const next = timers.reduce((first, timer) => (first && first.atMs <= timer.atMs ? first : timer), undefined);
    if (next !== undefined) {
      clearTimeout(next);
      nowMs = Math.max(nowMs, next.atMs);
      next.run();
    }
    await settle();
  }
}

/** Lets time pass until a promise is settled, and returns it. */
export async function ended(promise) {
  let isSettled = false;
  const note = () => {
    isSettled = true;
  };
  promise.then(note, note);
  await until(() => isSettled);
  return promise;
}

/** A `getRandomValues` that follows from a seed. */
function fillFrom(seed) {
  const random = randomFrom(~seed);
  return (numbers) => {
    const bytes = new Uint8Array(numbers.buffer, numbers.byteOffset, numbers.byteLength);
    bytes.forEach((_, at) => {
      bytes[at] = random(256);
    });
    return numbers;
  };
}

crypto.getRandomValues = fillFrom(0);

/** Lets the nodes draw their numbers from another seed, until the end of a test. */
export function seedNodes(t, seed) {
  t.mock.method(crypto, "getRandomValues", fillFrom(seed));
}

/** Resolves after some simulated milliseconds. */
export const wait = (waitMs) =>
  new Promise((resolve) => {
    setTimeout(resolve, waitMs);
  });

/** A network in which packets take a few milliseconds. With random numbers, they also get lost, late, or come twice. */
export class Network {
  #receivers = new Map();
  #lives = new Map();
  #random;
  /** Nodes that nothing reaches and nothing leaves. */
  cut = new Set();

  constructor(random) {
    this.#random = random;
  }

  heal() {
    this.#random = undefined;
  }

  /** Whether something happens that does so in some of a thousand cases. */
  #happens(perMille) {
    return this.#random !== undefined && this.#random(1_000) < perMille;
  }

  /** Returns the transport of a new process. The last one of this node has no power from now on. */
  transport(id) {
    const life = (this.#lives.get(id) ?? 0) + 1;
    this.#lives.set(id, life);
    const send = (to, packet) => {
      if (this.#lives.get(id) !== life) throw new Error("no power");
      if (this.cut.has(id) || this.cut.has(to) || this.#happens(100)) return;
      const waitMs = this.#happens(50) ? 400 : 1 + (this.#random?.(5) ?? 0);
      setTimeout(() => this.#receivers.get(to)?.(packet), waitMs);
      if (this.#happens(20)) send(to, packet);
    };
    const listen = (receive) => {
      this.#receivers.set(id, receive);
      return () => {
        if (this.#receivers.get(id) === receive) this.#receivers.delete(id);
      };
    };
    return { send, listen };
  }
}

const lengthOf = (rows) => rows.values().reduce((sum, row) => sum + (row?.length ?? 0), 0);

/** A store that takes time, can be full, and can lose power. */
export class Disk {
  rows = new Map();
  /** A write fails if the rows would have more bytes. */
  capacity = Infinity;
  /** The number of such failures. */
  refusals = 0;
  /** The bytes of all writes. */
  writtenBytes = 0;
  #life = 0;
  #waitMs;

  constructor(waitMs = () => 1) {
    this.#waitMs = waitMs;
  }

  /** @param {Map<number, Uint8Array>} rows */
  static with(rows) {
    return Object.assign(new Disk(), { rows });
  }

  get bytes() {
    return lengthOf(this.rows);
  }

  /** Returns the store of a new process. The last one has no power from now on. */
  store() {
    this.#life += 1;
    const life = this.#life;
    const write = async (changes) => {
      await wait(this.#waitMs());
      if (life !== this.#life) throw new Error("no power");
      if (this.capacity < Infinity && lengthOf(new Map([...this.rows, ...changes])) > this.capacity) {
        this.refusals += 1;
        throw new DOMException("the disk is full", "QuotaExceededError");
      }
      this.writtenBytes += lengthOf(changes);
      for (const [key, row] of changes) {
        if (row === undefined) this.rows.delete(key);
        else this.rows.set(key, row);
      }
    };
    return { open: async () => new Map(this.rows), write, close: async () => {} };
  }
}

export const ids = [1, 2, 3];
/** A machine that collects items. */
export const list = { initial: [], apply: (items, item) => [...items, item] };

/** Starts nodes of a cluster of three. */
export async function start({
  machine = list,
  network = new Network(),
  nodes = ids,
  stores = ids.map(() => memory()),
} = {}) {
  const services = [];
  for (const id of nodes) {
    const options = { id, firstNodes: ids, store: stores[id - 1], transport: network.transport(id), machine };
    services.push(await ended(Service.start(options)));
  }
  return { services, network, stores };
}

/** Starts the only member of a cluster. Unlike a service without a transport, it replays its log at each start. */
export async function startMember(options) {
  const transport = { send() {}, listen: () => () => {} };
  const service = await ended(Service.start({ name: "list", store: memory(), transport, ...options }));
  await ended(service.create());
  return service;
}

/** Stops services. */
export const stop = (services) => ended(Promise.all(services.map((service) => service.stop())));
