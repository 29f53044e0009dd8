// Servers and pages that are deployed again and again, in simulated time. Inside a `scenario`, time passes by itself.
import { Disk, ids, seedNodes, until as drive, wait } from "./simulated.mjs";
import assert from "node:assert/strict";
import test from "node:test";
import { Service } from "raftbare/service";

export { ids, wait };

export const RECORD_KEY = -1_002;
export const list = { initial: [], apply: (items, text) => [...items, text] };
export const priced = (price, version) => ({ initial: [], version, apply: (paid, n) => [...paid, n * price] });
export const asMap = { save: (map) => [...map], load: (saved) => new Map(saved) };
export const rolling = { needsVersion: () => 1 };
export const REFUSAL = /would change confirmed writes.*Nothing was changed.*previous code.*skipReplay/;

/** What a kill leaves of a store, or a backup. */
export const copyOf = (disk) => Disk.with(new Map(disk.rows));

export async function until(isSo, limitMs = 30_000) {
  for (const endMs = performance.now() + limitMs; !isSo(); await wait(20))
    assert.ok(performance.now() < endMs, `waited in vain: ${isSo}`);
}

/** Passes a packet to its addressee, or to everybody while that is unknown. */
export class Relay {
  #listeners = new Map();
  #labels = new Map();
  /** The labels that nothing reaches and nothing leaves. */
  cut = new Set();
  /** Returns the delay of a packet, or `undefined` to drop it. It may change the packet. */
  delayOf = () => 1;

  transport(label) {
    const send = (to, sent) => {
      this.#labels.set(Number(new DataView(sent.buffer, sent.byteOffset).getBigUint64(9, true)), label);
      for (const other of this.#labels.has(to) ? [this.#labels.get(to)] : this.#listeners.keys()) {
        if (other === label || this.cut.has(label) || this.cut.has(other)) continue;
        const packet = sent.slice();
        const delayMs = this.delayOf(packet, other);
        if (delayMs !== undefined) setTimeout(() => this.#listeners.get(other)?.(packet), delayMs);
      }
    };
    const listen = (receive) => {
      this.#listeners.set(label, receive);
      return () => this.#listeners.delete(label);
    };
    return { send, listen };
  }
}

/** Starts the services of a scenario, and stops them at its end. */
class Site {
  relay = new Relay();
  #disks = new Map();
  #services = [];
  #warn;

  constructor(t) {
    this.#warn = t.mock.method(console, "warn", () => {});
    t.mock.method(console, "error", () => {});
  }

  get warnings() {
    return this.#warn.mock.calls.map((call) => call.arguments[0]);
  }

  disk(label) {
    if (!this.#disks.has(label)) this.#disks.set(label, new Disk());
    return this.#disks.get(label);
  }

  async start(options, Class = Service) {
    const service = await Class.start(options);
    this.#services.push(service);
    return service;
  }

  /** A service without a transport. */
  standalone(machine, { disk = this.disk("standalone"), Class } = {}) {
    return this.start({ name: "list", machine, store: disk.store() }, Class);
  }

  /** A member as in `examples/relay.mjs`: by default, "server" is the only voter. */
  member(label, machine, { disk = this.disk(label), relay = this.relay, voters = ["server"], Class } = {}) {
    const options = { name: "list", label, voters, machine, store: disk.store(), transport: relay.transport(label) };
    return this.start(options, Class);
  }

  /** Bootstraps the cluster of "server", and writes these commands. */
  async server(machine, commands = [], options = {}) {
    const server = await this.member("server", machine, options);
    await server.create();
    for (const command of commands) await server.write(command);
    return server;
  }

  /** Starts a member, and waits until it has caught up. */
  async page(machine, { label = "page", ...options } = {}) {
    const page = await this.member(label, machine, options);
    await page.read();
    return page;
  }

  /** Starts the server on what a kill would leave of it now, out of reach of the others. */
  afterKill(machine) {
    return this.member("server", machine, { disk: copyOf(this.disk("server")), relay: new Relay() });
  }

  /** A node of a static cluster. */
  node(id, machine, { disk = this.disk(id), relay = this.relay, Class } = {}) {
    return this.start({ id, firstNodes: ids, machine, store: disk.store(), transport: relay.transport(id) }, Class);
  }

  /** Starts three static nodes, and waits until all have applied these commands. */
  async three(machine, commands, options) {
    const three = new Three(this);
    await three.startAll(machine, options);
    for (const command of commands) await three.writeOrReject(1, command);
    await three.states();
    return three;
  }

  stop() {
    return Promise.allSettled(this.#services.map((service) => service.stop()));
  }
}

class Three {
  #site;
  #nodes = new Map();

  constructor(site) {
    this.#site = site;
  }

  at(id) {
    return this.#nodes.get(id);
  }

  get leader() {
    return ids.find((id) => this.at(id).status.role === "leader");
  }

  get followers() {
    return ids.filter((id) => id !== this.leader);
  }

  get problems() {
    return ids.flatMap((id) => this.at(id).status.problems);
  }

  states() {
    return Promise.all(ids.map((id) => this.at(id).read()));
  }

  writeOrReject(id, command) {
    return this.at(id)
      .write(command)
      .catch((error) => assert.equal(error.detail, "rejected", error));
  }

  stopAll() {
    return Promise.all(ids.map((id) => this.at(id).stop()));
  }

  async startAll(machine, options) {
    for (const id of ids) this.#nodes.set(id, await this.#site.node(id, machine, options));
  }

  async restart(id, machine, options) {
    await this.at(id).stop();
    this.#nodes.set(id, await this.#site.node(id, machine, options));
  }

  async roll(machine, options) {
    for (const id of ids) {
      await this.restart(id, machine, options);
      await this.at(id).read();
    }
  }
}

/** A test whose function gets a {@link Site}. */
export function scenario(name, play) {
  test(name, async (t) => {
    seedNodes(t, Number(process.env.RAFTBARE_SEED ?? 1));
    const site = new Site(t);
    let hasEnded = false;
    const played = Promise.resolve(play(site, t)).finally(() => site.stop());
    Promise.allSettled([played]).then(() => {
      hasEnded = true;
    });
    await drive(() => hasEnded, 600_000);
    await played;
  });
}
