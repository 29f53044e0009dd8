// Devices that come and go, in simulated time.
import { Disk, ended, list, until, wait } from "./simulated.mjs";

// A page knows it only through `Service`, which adds tabs and stores the commands.
const { Member } = await import(new URL("members/member.js", import.meta.resolve("raftbare/service")));

/** Lets simulated time pass. */
export const pass = (waitMs) => ended(wait(waitMs));

/** A browser or a server. Like a page, it keeps its commands until they have ended, and repeats them after a start. */
export class Device {
  disk;
  member;
  /** Devices hear each other if they are on the same side. */
  side = 0;
  /** Set while it listens. */
  receive;
  report;
  /** The commands that are confirmed. */
  done = [];
  #world;
  #writer;
  #serial = 0;
  #pending = new Map();

  constructor(world, options) {
    this.#world = world;
    this.options = options;
    this.clear();
  }

  get status() {
    return this.member.status;
  }

  get state() {
    return this.member.state;
  }

  get pending() {
    return [...this.#pending.values()];
  }

  /** The labels of the members that vote, or of all. */
  labels(isWanted = ({ votes }) => votes) {
    return this.status.peers
      .filter(isWanted)
      .map(({ label }) => label)
      .sort();
  }

  async open(options = {}) {
    await this.close();
    const all = {
      name: "list",
      machine: list,
      transport: this.transport(),
      onChange: () => this.#world.watch(this),
      ...this.options,
    };
    this.member = await ended(Member.start({ ...all, store: this.disk.store(), ...options }));
    for (const [serial, command] of this.#pending) this.#send(command, serial, true);
    return this;
  }

  transport() {
    const listen = (receive, report) => {
      [this.receive, this.report] = [receive, report];
      return () => {
        this.receive = undefined;
      };
    };
    return { send: (to, packet) => this.#world.carry(this, to, packet), listen };
  }

  /** Ends it as a tab ends: in the middle of anything. */
  async close() {
    const { member } = this;
    this.member = undefined;
    this.disk.store();
    await ended(member?.abort() ?? Promise.resolve());
  }

  /** Deletes all data. It must be closed. */
  clear() {
    this.disk = new Disk(() => 1 + (this.#world.random?.(20) ?? 0));
    this.#writer = this.#world.nextWriter();
    this.#pending = new Map();
  }

  /** Resolves to the end of the write, or to nothing if the device is closed before. */
  write(command) {
    this.#serial += 2;
    this.#pending.set(this.#serial, command);
    return this.#send(command, this.#serial, false);
  }

  withdrawLast() {
    return this.member.withdraw({ writer: this.#writer, serial: this.#serial });
  }

  #send(command, serial, isRepeat) {
    const pending = this.#pending;
    return this.member.write(command, { writer: this.#writer, serial, isRepeat }).then(
      (written) => {
        pending.delete(serial);
        if (written.outcome === "done") this.done.push(command);
        return written;
      },
      () => undefined,
    );
  }
}

/** Devices on one relay. With random numbers, packets also get lost, late, or come twice. */
export class World {
  devices = [];
  /** The number of packets for each number of a node. */
  traffic = new Map();
  random;
  /** Is called after each change of a device. */
  watch = () => {};
  #writers = 0;
  #options;

  constructor(t, options = {}, random = undefined) {
    this.#options = options;
    this.random = random;
    t.after(() => this.close());
  }

  nextWriter() {
    this.#writers += 1;
    return this.#writers;
  }

  get open() {
    return this.devices.filter(({ member }) => member !== undefined);
  }

  device(label, options = {}) {
    const device = new Device(this, { ...this.#options, label, ...options });
    this.devices.push(device);
    return device;
  }

  /** Opens a device, and waits until it knows that it is a member. */
  async join(label, options) {
    const device = await this.device(label, options).open();
    await until(
      () => device.status.condition === "ready" && device.status.peers.some(({ id }) => id === device.status.id),
    );
    return device;
  }

  /** Opens devices, of which the first one begins a cluster. */
  async begin(label, ...others) {
    const devices = [await this.device(label).open()];
    await ended(devices[0].member.create());
    for (const other of others) devices.push(await this.join(other));
    return devices;
  }

  #happens(perMille) {
    return this.random !== undefined && this.random(1_000) < perMille;
  }

  carry(from, to, packet) {
    this.traffic.set(to, (this.traffic.get(to) ?? 0) + 1);
    const others = this.devices.filter((it) => it !== from && it.receive !== undefined && it.side === from.side);
    const known = others.filter(({ member }) => member?.status.id === to);
    for (const device of known.length > 0 ? known : others) {
      if (this.#happens(50)) continue;
      setTimeout(() => device.receive?.(packet), this.#happens(30) ? 400 : 1 + (this.random?.(5) ?? 0));
      if (this.#happens(20)) setTimeout(() => device.receive?.(packet), 700);
    }
  }

  async close() {
    this.watch = () => {};
    for (const device of this.devices) await device.close();
  }
}
