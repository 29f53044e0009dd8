import { bytes } from "../check.js";
import type { ClientWrite, Engine } from "./engine.js";
import { ServiceError, reason } from "./error.js";
import { callError, stopError, storeError } from "./failures.js";
import type { Changes, Item, Outcome } from "./items.js";
import type { Encoded, MachineState } from "./machine.js";
import type { Status } from "./status.js";
import type { Store } from "./store.js";
import { Timer } from "./timer.js";
import type { Transport } from "./transport.js";

/** A call that waits for its answer. */
interface Call<State> {
  resolve(state: State): void;
  reject(error: ServiceError): void;
}

/** The choices of the owner of a loop. */
export interface Owner {
  /** Is asked before each run. After `false`, nothing is sent or answered until the loop wakes again. */
  mayRun(): boolean;
  /** Gets the reason if a node stops after its start. */
  complain(error: ServiceError): void;
}

/** A page that only shows the state would not notice that its node has stopped. */
const PAGE: Owner = { mayRun: () => true, complain: (error) => console.error(error) };

/** Other tasks of the page have their turn after this number of turns, in each of which at most 256 commands are applied. */
const MOST_TURNS = 8;
/** A node that stops waits for this time until its state has the last commands that were answered. */
const PATIENCE_MS = 1_000;

/**
 * Connects an engine with its state, its store, its transport and a timer.
 *
 * Inputs only wake the loop. So all that has arrived is there before a timeout counts, and no call runs inside another one.
 */
export class EventLoop<State, Command> {
  readonly #engine: Engine;
  readonly #machine: MachineState<State, Command>;
  readonly #store: Store;
  readonly #transport: Transport;
  readonly #publish: () => void;
  readonly #owner: Owner;
  readonly #startedMs = performance.now();
  readonly #calls = new Map<number, Call<State>>();
  /** Calls whose answer is known, by the index that the state must reach first. */
  readonly #answered = new Map<number, Call<State>[]>();
  #applied = 0;
  #written: Promise<void> = Promise.resolve();
  #endListening = (): void => {};
  readonly #timer = new Timer(() => this.#run());
  #isAwake = false;
  #leavingMs: number | undefined;
  #isRunning = false;
  /** Set when the node has stopped. Resolves when its store is closed. */
  #closed: Promise<void> | undefined;
  #resolveEnd!: (closed: Promise<void>) => void;
  readonly #end = new Promise<void>((resolve) => {
    this.#resolveEnd = resolve;
  });
  #status: Status;

  constructor(
    engine: Engine,
    machine: MachineState<State, Command>,
    store: Store,
    transport: Transport,
    publish: () => void,
    owner = PAGE,
  ) {
    this.#engine = engine;
    this.#machine = machine;
    this.#store = store;
    this.#transport = transport;
    this.#publish = publish;
    this.#owner = owner;
    this.#status = this.#statusAt(0);
  }

  get status(): Status {
    return this.#status;
  }

  /** The index up to which the state has all commands. */
  get applied(): number {
    return this.#applied;
  }

  /** Connects the node, and brings its state up to what the store knows to be committed. */
  async start(): Promise<void> {
    this.#endListening = this.#transport.listen((packet) => {
      if (this.#closed !== undefined) return;
      this.#engine.receive(bytes(packet, "the packet"), this.#now());
      this.wake();
    });
    this.#run();
    const { error } = this.#status;
    if (error !== undefined) {
      await this.#closed;
      throw error;
    }
    this.#isRunning = true;
  }

  #now(): number {
    return Math.floor(performance.now() - this.#startedMs);
  }

  #statusAt(nowMs: number): Status {
    return this.#engine.status(nowMs, this.#machine.versions.current);
  }

  /** Lets the loop run soon. */
  wake(): void {
    if (this.#isAwake) return;
    this.#isAwake = true;
    queueMicrotask(() => this.#run());
  }

  #run(): void {
    this.#isAwake = false;
    if (this.#closed !== undefined || !this.#owner.mayRun()) return;
    let now = this.#now();
    try {
      for (let turns = 0; turns < MOST_TURNS; turns += 1) {
        for (const item of this.#engine.turn(now)) this.#execute(item);
        if (this.#closed !== undefined) return;
        now = this.#now();
        if (this.#engine.deadline(now) > now) break;
      }
      this.#status = this.#statusAt(now);
      // The state will not reach the answers.
      if (this.#status.isOutdated) this.#rejectAll(() => callError("outdated"));
    } catch (error) {
      this.#fail(error instanceof ServiceError ? error : new ServiceError("stopped", reason(error), error));
      return;
    }
    this.#timer.set(this.#engine.deadline(now) - now);
    this.#publish();
  }

  #execute(item: Item): void {
    if (this.#closed !== undefined) return;
    switch (item.type) {
      case "send":
        return this.#transport.send(item.to, item.packet);
      case "apply":
        this.#machine.apply(item.index, item.timeMs, item.agreed, item.command);
        return this.#reach(item.index);
      case "agreed":
        this.#machine.versions.current = item.version;
        return undefined;
      case "load":
        return this.#machine.load(item.state);
      case "applied":
        return this.#reach(item.index);
      case "answer":
        return this.#answer(item.request, item.outcome, item.index);
      case "store":
        this.#written = this.#write(this.#written, item.changes, item.isBatch);
        return undefined;
      case "save":
        return this.#engine.save(this.#machine.save());
      case "stop":
        throw stopError(item.reason, item.version, this.#machine.versions);
      case "free":
        if (this.#answered.size === 0 || this.#now() > this.#leavingMs! + PATIENCE_MS) this.#close();
    }
  }

  /** Begins a write, or a read if there is no command. Resolves to the state that has the command, or that is fresh. */
  request(command?: Encoded, client?: ClientWrite): Promise<State> {
    return new Promise((resolve, reject) => {
      if (this.#closed !== undefined || this.#leavingMs !== undefined) return reject(this.#stoppedError());
      const number = this.#engine.request(command, this.#now(), client);
      if (typeof number !== "number") return reject(callError(number as Exclude<Outcome, "done">));
      this.#calls.set(number, { resolve, reject });
      this.wake();
    });
  }

  #answer(number: number, outcome: Outcome, index: number): void {
    const call = this.#calls.get(number);
    this.#calls.delete(number);
    if (call === undefined) return;
    if (outcome !== "done") return call.reject(callError(outcome, this.#statusAt(this.#now()).problems));
    if (index <= this.#applied) return call.resolve(this.#machine.state);
    const others = this.#answered.get(index) ?? [];
    this.#answered.set(index, [...others, call]);
  }

  /** Ends the calls that have waited for the state to reach this index. */
  #reach(applied: number): void {
    this.#applied = applied;
    for (const [index, calls] of this.#answered) {
      if (index > applied) continue;
      this.#answered.delete(index);
      for (const call of calls) call.resolve(this.#machine.state);
    }
  }

  /** Writes changes after the earlier ones. */
  async #write(earlier: Promise<void>, changes: Changes, isBatch: boolean): Promise<void> {
    await earlier;
    if (changes.size === 0 || this.#status.error !== undefined) return;
    try {
      await this.#store.write(changes);
    } catch (error) {
      this.#fail(storeError(error));
      return;
    }
    if (!isBatch || this.#closed !== undefined) return;
    this.#engine.stored();
    this.wake();
  }

  /** Hands over to the others, waits for the calls under way, and closes the store. */
  stop(): Promise<void> {
    if (this.#closed === undefined && this.#leavingMs === undefined) {
      this.#leavingMs = this.#now();
      this.#engine.leave(this.#leavingMs);
      this.wake();
    }
    return this.#end;
  }

  /** Stops without a hand-over, because of an error if there is one. Resolves when the store is closed. */
  end(error?: ServiceError): Promise<void> {
    if (this.#closed === undefined) this.#close(error);
    return this.#end;
  }

  #fail(error: ServiceError): void {
    if (this.#closed !== undefined) return;
    this.#close(error);
    if (this.#isRunning) this.#owner.complain(error);
  }

  /** Ends the work, because of an error if there is one. */
  #close(error?: ServiceError): void {
    this.#timer.end();
    this.#endListening();
    if (error === undefined) this.#written = this.#write(this.#written, this.#engine.unsaved(), false);
    const { term, members } = this.#status;
    const problems = error === undefined ? [] : [error.message];
    const isOutdated = this.#status.isOutdated || error?.detail === "outdated";
    const version = isOutdated ? undefined : this.#machine.versions.current;
    this.#status = { role: "stopped", leader: undefined, term, members, problems, error, version, isOutdated };
    const closed = this.#written.then(() => this.#store.close());
    this.#closed = error === undefined ? closed : closed.catch(() => {}); // The first error is the one to report.
    this.#resolveEnd(this.#closed);
    // A trap leaves the memory of the node as it was in the middle of a call.
    if (!(error?.cause instanceof WebAssembly.RuntimeError)) this.#engine.free();
    this.#rejectAll(() => this.#stoppedError());
    this.#publish();
  }

  #rejectAll(error: () => ServiceError): void {
    for (const call of [...this.#calls.values(), ...[...this.#answered.values()].flat()]) call.reject(error());
    this.#calls.clear();
    this.#answered.clear();
  }

  #stoppedError(): ServiceError {
    const { error } = this.#status;
    return error === undefined
      ? new ServiceError("stopped", "this node was stopped")
      : new ServiceError("stopped", `this node has stopped: ${error.message}`, error.cause, error.detail);
  }
}
