import { boolean, count, object, u64 } from "../check.js";
import type { LogPosition } from "../position.js";
import { show } from "../show.js";
import type { RawSimulation } from "../wasm/classes.js";
import { simulator } from "./binding.js";
import { Handle } from "./handle.js";
import {
  type Flaw,
  type LateFlaw,
  type SimulationOptions,
  flawNumber,
  rawSimulationOptions,
  readSimulationOptions,
} from "./options.js";
import type { Payload, ServerState, Violation } from "./state.js";
import { warnOfUnknown } from "../warn.js";

/** Numbers of events in a simulation so far. */
export interface Counts {
  /** Events, each checked. */
  readonly steps: bigint;
  /** Messages and snapshots that were sent. */
  readonly messages: bigint;
  /** Crashes of servers. */
  readonly crashes: bigint;
  /** Faults of all kinds. */
  readonly faults: bigint;
  /** Elections won. */
  readonly elections: bigint;
  /** Snapshots taken or received. */
  readonly snapshots: bigint;
  /** Changes of the configuration that were proposed. */
  readonly configChanges: bigint;
  /** Reads that were answered. */
  readonly reads: bigint;
  /** Transfers of leadership that were begun by a fault. */
  readonly transfers: bigint;
  /** Finished leadership transfers. They are counted only with the option `events`. */
  readonly handovers: bigint;
}

/** A pending event of a simulation. */
export interface PendingEvent {
  /** Identifies the event while it is pending. */
  readonly number: bigint;
  /** When it happens, in simulated microseconds. */
  readonly atUs: bigint;
  /** The server that it concerns, if there is one. */
  readonly server: bigint | undefined;
  /** Whether it is the current timer of the server. */
  readonly isTimer: boolean;
  /** Description of the event. */
  readonly text: string;
  /** The message or reply that arrives, if there is one. */
  readonly payload: Payload | undefined;
}

/** Options of a simulation with random faults. By default, nodes run the basic algorithm and disks store at once. */
export interface Rough {
  /** Leaders transfer leadership, and nodes have random options. */
  readonly options?: boolean;
  /** Nodes use asynchronous storage, and their disks are slow. */
  readonly lateDisks?: boolean;
}

/**
 * A simulated cluster that runs automatically: time, network, disks, callers, clients and crashes are simulated, and
 * Raft's guarantees are checked after every step. One seed is one run, the same on every machine and in Rust.
 *
 * ```ts
 * import { Simulation } from "raftbare/simulator";
 *
 * const world = new Simulation(42n, { servers: 5, loss: 100, crashInDrain: 5 });
 * const violation = world.run(10_000); // undefined: no guarantee is broken
 * world.servers.map((server) => server.node?.role ?? "down");
 * ```
 *
 * You can also drop, delay and duplicate messages, crash servers and cut links. {@link Simulation.rough} derives the
 * faults from the seed, and a `Flaw` plants a bug for the checker to find.
 */
export class Simulation extends Handle<RawSimulation> {
  static {
    show(Simulation.prototype, "Simulation", (it) => it.view());
  }

  /**
   * Creates a simulation in which server 1 creates a cluster of the first `voters` servers. Faults are off unless you
   * set them in `options`. With a `flaw`, all servers have that bug; with asynchronous storage it must be a {@link
   * LateFlaw}.
   *
   * ```ts
   * new Simulation(1n, { loss: 100 }, "sendsBeforeStoring").run(100_000)?.property; // "Persist before send"
   * new Simulation(1n, { nodeOptions: { asynchronousStorage: true } }).runAndHeal(1_000); // undefined
   * ```
   */
  constructor(seed: bigint, options: Partial<SimulationOptions> = {}, flaw?: Flaw | LateFlaw) {
    const raw = rawSimulationOptions(options);
    const number = flawNumber(flaw, options.nodeOptions?.asynchronousStorage === true);
    u64(seed, "seed");
    super(new (simulator().RawSimulation)());
    this.put(new Uint8Array(BigUint64Array.from(raw, BigInt).buffer));
    this.raw.create(seed, number);
  }

  /**
   * Creates a simulation whose mix of faults is derived from the seed. `cargo xtask simulate` runs the same
   * simulations, with `--options` and `--async-storage`.
   *
   * ```ts
   * Simulation.rough(7n).runAndHeal(1_000);
   * Simulation.rough(7n, { options: true, lateDisks: true }).options.nodeOptions; // as the seed has drawn them
   * ```
   */
  static rough(seed: bigint, more: Rough = {}, flaw?: Flaw | LateFlaw): Simulation {
    const { options = false, lateDisks = false } = object(more, "more");
    warnOfUnknown("Simulation.rough", more, ["options", "lateDisks"]);
    const [hasOptions, hasLateDisks] = [boolean(options, "options"), boolean(lateDisks, "lateDisks")];
    const number = flawNumber(flaw, hasLateDisks);
    u64(seed, "seed");
    const world = new Simulation(0n);
    world.raw.createWithRandomFaults(seed, hasOptions, hasLateDisks, number);
    return world;
  }

  /** Returns an independent copy that continues identically. */
  clone(): Simulation {
    const world = new Simulation(0n);
    world.replace(this.raw.duplicate());
    return world;
  }

  /** Runs the next event, and checks the guarantees. After a violation, always returns that violation. */
  step(): Violation | undefined {
    return this.run(1);
  }

  /** Runs a number of events, or until the first violation. */
  run(steps: number): Violation | undefined {
    this.raw.run(count(steps, "steps", 0xffff_ffff));
    return this.violation;
  }

  /** Ends all faults: repairs links, restarts servers, and loses no more messages. Clients continue. */
  heal(): Violation | undefined {
    this.raw.heal();
    return this.violation;
  }

  /** Runs a number of events, and ends all faults. The cluster must then agree within ten election timeouts. */
  runAndHeal(steps: number): Violation | undefined {
    this.raw.runAndHeal(count(steps, "steps", 0xffff_ffff));
    return this.violation;
  }

  /** The first violation, if any. */
  get violation(): Violation | undefined {
    return this.at(this.raw.violation()).violation();
  }

  /** The simulated time, in microseconds. */
  get nowUs(): bigint {
    return this.raw.nowUs();
  }

  /** Numbers of events so far. */
  get counts(): Counts {
    const wire = this.at(this.raw.counts());
    return {
      steps: wire.integer(),
      messages: wire.integer(),
      crashes: wire.integer(),
      faults: wire.integer(),
      elections: wire.integer(),
      snapshots: wire.integer(),
      configChanges: wire.integer(),
      reads: wire.integer(),
      transfers: wire.integer(),
      handovers: wire.integer(),
    };
  }

  /** @internal */
  protected override view(): object {
    const { nowUs, violation, counts } = this;
    return { nowUs, violation, counts };
  }

  /** The options of this world. */
  get options(): SimulationOptions {
    const wire = this.at(this.raw.options());
    return readSimulationOptions(() => Number(wire.integer()));
  }

  /** The servers, in the order of their IDs. */
  get servers(): ServerState[] {
    const wire = this.at(this.raw.servers());
    return wire.list(() => wire.server());
  }

  /** The pending events in order. {@link step} executes the first one. */
  get pending(): PendingEvent[] {
    const wire = this.at(this.raw.pending());
    return wire.list(() => ({
      number: wire.integer(),
      atUs: wire.integer(),
      server: wire.optional(),
      isTimer: wire.boolean(),
      text: wire.text(),
      payload: wire.payload(),
    }));
  }

  /** A hash of the run so far. The same seed, options and interventions give the same hash, here and in Rust. */
  get traceHash(): bigint {
    return BigInt.asUintN(64, this.raw.traceHash());
  }

  /**
   * Removes a pending event. If it is a message, the message is lost. Returns false if there is no event with this
   * number.
   */
  withdraw(number: bigint): boolean {
    return this.raw.withdraw(u64(number, "number"));
  }

  /** Delays a pending event. Returns false if there is no event with this number. */
  putOff(number: bigint, byUs: number): boolean {
    return this.raw.putOff(u64(number, "number"), BigInt(count(byUs, "byUs", 1_000_000_000)));
  }

  /** Lets a pending message arrive a second time, later. Returns false if there is no message with this number. */
  repeat(number: bigint, byUs: number): boolean {
    return this.raw.repeat(u64(number, "number"), BigInt(count(byUs, "byUs", 1_000_000_000)));
  }

  /** Cuts the power of a server. A new pending event restarts it. */
  crash(id: bigint): Violation | undefined {
    this.raw.crash(this.#server(id));
    return this.violation;
  }

  /** Restarts a server that is down. */
  restart(id: bigint): Violation | undefined {
    this.raw.restart(this.#server(id));
    return this.violation;
  }

  /** Fires the timer of a server. */
  fireTimer(id: bigint): Violation | undefined {
    this.raw.fireTimer(this.#server(id));
    return this.violation;
  }

  /** Proposes a command at this server. Returns its position, which is invalid if the server is not the leader. */
  propose(id: bigint): LogPosition {
    return this.at(this.raw.propose(this.#server(id))).position();
  }

  /** Starts a leadership transfer. Returns false if the server is not the leader, or the target is not a voter. */
  transfer(id: bigint, target: bigint): boolean {
    return this.raw.transfer(this.#server(id), this.#server(target));
  }

  /** Cuts the link from one server to another. The opposite direction is a separate link. */
  cut(from: bigint, to: bigint): void {
    this.raw.cut(this.#server(from), this.#server(to));
  }

  /** Restores all links. */
  mend(): void {
    this.raw.mend();
  }

  /** Returns whether messages from one server reach another. */
  isLinked(from: bigint, to: bigint): boolean {
    return this.raw.isLinked(this.#server(from), this.#server(to));
  }

  #server(id: bigint): bigint {
    const servers = this.options.servers;
    if (u64(id, "id") < 1n || id > BigInt(servers))
      throw new RangeError(`there are servers 1n to ${servers}n, not ${id}n`);
    return id;
  }
}
