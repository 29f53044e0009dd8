import { bytes } from "../../check.js";
import { LeaderCheck } from "../consistency/leader-check.js";
import type { Acknowledgement, ClientWrite, Engine } from "../engine/engine.js";
import { ServiceError, reason } from "../base/error.js";
import { callError, invalidCommand, stopError } from "../machine/failures.js";
import type { Changes, Item, Outcome } from "../base/items.js";
import type { Encoded, MachineState } from "../machine/machine.js";
import { UNTAGGED } from "../machine/rejections.js";
import { ReplayGuard } from "../consistency/replay-guard.js";
import type { Report, Revision } from "../consistency/report.js";
import { SnapshotSchedule } from "./snapshot-schedule.js";
import type { Standalone } from "./standalone.js";
import type { Status } from "../engine/status.js";
import { storageError } from "../storage/storage-error.js";
import type { Store } from "../base/store.js";
import { Timer } from "../base/timer.js";
import type { Transport } from "../base/transport.js";

/** The caller of a request that is in flight. */
interface Waiter {
  /** Called when the entry at this index is applied. */
  complete(index: number): void;
  reject(error: ServiceError): void;
}

/** The hooks through which the owner of a loop controls it. */
export interface LoopHooks {
  /** Called before each run. After `false`, the node does nothing until the loop is woken again. */
  mayRun(): boolean;
  /** Called if the node stops with an error after its start. */
  onError(error: ServiceError): void;
}

/** Logs errors, because a page that only shows the state would not notice that its node has stopped. */
const DEFAULT_HOOKS: LoopHooks = { mayRun: () => true, onError: (error) => console.error(error) };

/** The loop yields to the page's other tasks after this many turns. A turn applies at most 256 commands. */
const MAX_TURNS = 8;
/** A standalone node cannot yield between a command and its snapshot. This is far more than all requests need. */
const MAX_STANDALONE_TURNS = 1_000;
/** The engine's `max_requests`, as `wasm/src/service/options.rs` sets it. */
const MAX_REQUESTS = 4_096;
/** How long a stopping node waits to apply the commands that the leader has already confirmed. */
const DRAIN_MS = 1_000;
const NO_CHANGES: Changes = new Map();

/**
 * Connects an engine with its state, its store, its transport and a timer.
 *
 * Inputs only wake the loop. So all input that has arrived is handled before a timeout fires, and runs never nest.
 */
export class EventLoop<State, Command> {
  readonly #engine: Engine;
  readonly #machine: MachineState<State, Command>;
  readonly #store: Store;
  readonly #transport: Transport;
  readonly #publish: () => void;
  readonly #hooks: LoopHooks;
  readonly #standalone: Standalone<State, Command> | undefined;
  /** Defined from the start of a standalone node's run until its changes are durable. No other run starts meanwhile. */
  #heldReports: Report[] | undefined;
  readonly #guard: ReplayGuard<State, Command>;
  readonly #snapshots = new SnapshotSchedule();
  readonly #leaderCheck: LeaderCheck<State, Command>;
  #replayProblems: readonly string[] = [];
  readonly #startedMs = performance.now();
  /** The requests that have no response yet, by request ID. */
  readonly #requests = new Map<number, Waiter>();
  /** The requests that have succeeded, by the index that must be applied before they resolve. */
  readonly #awaitingApply = new Map<number, Waiter[]>();
  /** The commands of both kinds of requests, the oldest first. */
  readonly #unapplied = new Set<Encoded>();
  /** The end of the queue of writes to the store. */
  #lastWrite: Promise<void> = Promise.resolve();
  #unlisten = (): void => {};
  readonly #timer = new Timer(() => this.#run());
  #isRunQueued = false;
  /** When {@link stop} was first called. */
  #leavingMs: number | undefined;
  /** Whether a graceful shutdown is complete. */
  #mayClose = false;
  #isRunning = false;
  /** Set when the node has stopped. Resolves when its store is closed. */
  #closed: Promise<void> | undefined;
  readonly #end = Promise.withResolvers<void>();
  #status: Status;

  constructor(
    engine: Engine,
    machine: MachineState<State, Command>,
    store: Store,
    rows: ReadonlyMap<number, Uint8Array>,
    transport: Transport,
    publish: () => void,
    hooks = DEFAULT_HOOKS,
    standalone?: Standalone<State, Command>,
  ) {
    this.#engine = engine;
    this.#machine = machine;
    this.#store = store;
    this.#transport = transport;
    this.#publish = publish;
    this.#hooks = hooks;
    this.#standalone = standalone;
    if (standalone === undefined) machine.expectReplays();
    const isLeader = (): boolean => this.#statusAt(this.#now()).role === "leader";
    this.#guard = new ReplayGuard(machine, engine, rows, standalone !== undefined, isLeader);
    if (!machine.isMutable) engine.setJudge((proposal) => machine.judge(proposal));
    this.#leaderCheck = new LeaderCheck(machine, engine, transport, () => this.#guard.recorder.onReplaced());
    this.#status = this.#statusAt(0);
  }

  get status(): Status {
    return this.#status;
  }

  /** The applied index. */
  get applied(): number {
    return this.#machine.appliedIndex;
  }

  /** Connects the node, and applies the log up to the stored commit index. */
  async start(): Promise<void> {
    this.#unlisten = this.#transport.listen((packet) => {
      if (this.#closed !== undefined) return;
      const now = this.#now();
      // The engine's next packet follows a checksum.
      if (this.#leaderCheck.receive(bytes(packet, "the packet"), now) === "checksum") return;
      this.#engine.receive(packet, now);
      this.wake();
    });
    this.#run();
    if (this.#heldReports !== undefined) await this.#lastWrite;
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
    const problems = [...(this.#standalone?.problems ?? []), ...this.#replayProblems, ...this.#leaderCheck.problems];
    return this.#engine.status(nowMs, this.#machine.versions.current, problems);
  }

  /** Lets a node that keeps a last copy take part again. */
  unseal(): void {
    if (this.#closed !== undefined) return;
    this.#engine.unseal();
    this.wake();
  }

  /** Schedules a run of the loop. */
  wake(): void {
    if (this.#isRunQueued) return;
    this.#isRunQueued = true;
    queueMicrotask(() => this.#run());
  }

  #run(): void {
    this.#isRunQueued = false;
    if (this.#closed !== undefined || this.#heldReports !== undefined || !this.#hooks.mayRun()) return;
    if (this.#standalone !== undefined) this.#heldReports = [];
    const failure = this.#advance();
    const changes = this.#standalone?.takeChanges();
    if (changes === undefined || changes.size === 0) return this.#finishRun(failure);
    this.#lastWrite = this.#write(this.#lastWrite, changes, false).then(() => {
      this.#finishRun(failure);
      this.wake(); // Input may have arrived during the write.
    });
  }

  /** Handles all input. Returns the error with which the node must stop, if any. */
  #advance(): ServiceError | undefined {
    try {
      let now = this.#turn();
      // A standalone node keeps its log short at any size of its state, so that new code replays little.
      const stateBytes = this.#standalone === undefined ? this.#machine.savedLength : 0;
      const isSnapshotDue =
        this.#standalone?.pollSnapshot(now, this.#leavingMs !== undefined) || this.#snapshots.isDue(stateBytes);
      if ((this.#guard.recorder.pollSnapshot() || isSnapshotDue) && !this.#statusAt(now).isOutdated) {
        this.#engine.saveSoon();
        now = this.#turn();
      }
      if (this.#closed !== undefined) return undefined;
      this.#replayProblems = this.#machine.checkReplay(now);
      let status = this.#statusAt(now);
      if (this.#standalone === undefined) {
        if (this.#leaderCheck.step(status.leader, now)) status = this.#statusAt(now);
        this.#onChanges(NO_CHANGES, false); // A record can be due.
      }
      this.#status = status;
      this.#machine.isFollowing = status.leader !== undefined && status.role !== "leader";
      // An outdated node applies nothing more, so its requests would never resolve.
      if (this.#status.isOutdated) this.#rejectAll(() => callError("outdated"));
      this.#timer.set(this.#engine.deadline(now) - now);
      return undefined;
    } catch (error) {
      return error instanceof ServiceError ? error : new ServiceError("stopped", reason(error), error);
    }
  }

  /** Turns the engine until it is idle, or the loop must yield. Returns the time after that. */
  #turn(): number {
    const maxTurns = this.#standalone === undefined ? MAX_TURNS : MAX_STANDALONE_TURNS;
    let now = this.#now();
    for (let turns = 0; turns < maxTurns; turns += 1) {
      for (const item of this.#engine.turn(now)) this.#execute(item);
      this.#guard.onTurn();
      now = this.#now();
      if (this.#closed !== undefined || this.#engine.deadline(now) > now) break;
    }
    return now;
  }

  /** Makes the results of a run visible. */
  #finishRun(failure: ServiceError | undefined): void {
    if (this.#closed !== undefined) return;
    if (failure !== undefined) return this.#fail(failure);
    for (const report of this.#takeReports()) report.deliver();
    if (this.#mayClose) this.#close();
    else this.#publish();
  }

  /** Delivers a result that follows from the current state, as soon as a restart cannot change that result. */
  report(report: Report): void {
    if (this.#heldReports === undefined) this.#leaderCheck.report(report);
    else this.#heldReports.push(report);
  }

  #takeReports(): Report[] {
    const reports = this.#heldReports ?? [];
    this.#heldReports = undefined;
    return reports;
  }

  #execute(item: Item): void {
    if (this.#closed !== undefined) return;
    switch (item.type) {
      case "send":
        this.#leaderCheck.beforeSend(item.to, this.#now());
        return this.#transport.send(item.to, item.packet);
      case "apply": {
        if (this.#standalone === undefined) this.#leaderCheck.onCommand(item);
        const startMs = performance.now();
        this.#guard.apply(item);
        if (this.#standalone !== undefined && this.#machine.gap !== undefined) throw this.#machine.gap;
        this.#snapshots.onCommand(item.command, performance.now() - startMs);
        this.#standalone?.onCommand(item, this.#now());
        return this.#onApplied(item.index);
      }
      case "finalized":
        this.#machine.versions.current = item.version;
        return undefined;
      case "load":
        (this.#standalone ?? this.#machine).load(item.state);
        this.#leaderCheck.onLoad();
        this.#snapshots.reset();
        return this.#guard.onLoad(item);
      case "applied":
        return this.#onApplied(item.index);
      case "answer":
        return this.#onResponse(item.request, item.outcome, item.index);
      case "store":
        return this.#onChanges(item.changes, item.isBatch);
      case "save":
        this.#snapshots.reset();
        if (this.#machine.gap !== undefined || this.#standalone?.declineSnapshot()) return this.#engine.keepLog();
        this.#guard.recorder.onSaved();
        return this.#engine.save(this.#machine.save());
      case "stop":
        throw stopError(item.reason, item.version, this.#machine.versions);
      case "mayStop":
        if (this.#isDrained() || this.#now() > this.#leavingMs! + DRAIN_MS) this.#mayClose = true;
    }
  }

  /** A node that stops as the leader applies its whole log, or its next start could not tell what it has confirmed. */
  #isDrained(): boolean {
    const isLeader = this.#statusAt(this.#now()).role === "leader";
    return this.#awaitingApply.size === 0 && !(isLeader && this.#engine.view().last.index > this.applied);
  }

  /** Encodes a command that will follow the writes in flight. Throws a `ServiceError` if it must not be sent. */
  encode(command: Command): Encoded {
    // Refuse before the dry run. Its copy would be ahead by a refused command, so each further write would rebuild it.
    if (this.#requests.size >= MAX_REQUESTS) throw callError("busy");
    try {
      return this.#machine.encode(command, this.#unapplied);
    } catch (error) {
      throw invalidCommand(error);
    }
  }

  /** Starts a write, or a linearizable read if there is no command. Resolves to the resulting state. */
  request(command?: Encoded, client?: ClientWrite): Promise<State> {
    return new Promise((resolve, reject) => {
      if (this.#closed !== undefined || this.#leavingMs !== undefined) return reject(this.#stoppedError());
      const id = this.#engine.request(command, this.#now(), client);
      if (typeof id !== "number") return reject(callError(id as Exclude<Outcome, "done">));
      if (command !== undefined) this.#unapplied.add(command);
      const fail = (error: ServiceError): void => {
        if (command !== undefined) this.#unapplied.delete(command);
        reject(error);
      };
      const complete = (index: number): void => {
        if (command !== undefined) this.#unapplied.delete(command);
        const error = command && this.#machine.rejections.errorOf(UNTAGGED, index);
        if (client !== undefined) this.#standalone?.onClientWrite(client, index, error !== undefined);
        const revise = ({ isHealed, doubt }: Revision): void => {
          // A client learns only whether its command was rejected, and the leader's state tells that.
          const rejection = command && this.#machine.rejections.errorOf(UNTAGGED, index);
          const failure = isHealed ? (rejection ?? (command && client === undefined ? doubt : undefined)) : doubt;
          if (failure === undefined) resolve(this.#machine.state);
          else reject(failure);
        };
        if (error !== undefined) return this.report({ deliver: () => reject(error), reject, revise });
        const state = command === undefined ? this.#machine.state : this.#machine.result;
        this.report({ deliver: () => resolve(state), reject, revise });
      };
      this.#requests.set(id, { complete, reject: fail });
      this.wake();
    });
  }

  /** Called when a client closes. In a cluster, only the log may change what the nodes remember of it. */
  acknowledge(received: Acknowledgement): void {
    this.#standalone?.onAcknowledged(received);
  }

  /** Resolves when a standalone node has stored its state, or has failed to. */
  async storeState(): Promise<void> {
    if (this.#standalone === undefined) return;
    this.#standalone.skipPause();
    // A read resolves when the changes of its run are durable. The status has any error.
    await this.request().catch(() => {});
  }

  #onResponse(id: number, outcome: Outcome, index: number): void {
    const waiter = this.#requests.get(id);
    this.#requests.delete(id);
    if (waiter === undefined) return;
    if (outcome !== "done") return waiter.reject(callError(outcome, this.#statusAt(this.#now()).problems));
    if (index <= this.applied) return waiter.complete(index);
    const others = this.#awaitingApply.get(index) ?? [];
    this.#awaitingApply.set(index, [...others, waiter]);
  }

  /** Advances the applied index, and resolves the requests that have waited for it. */
  #onApplied(applied: number): void {
    this.#machine.appliedIndex = applied;
    this.#leaderCheck.onApplied(applied);
    for (const [index, waiters] of this.#awaitingApply) {
      if (index > applied) continue;
      this.#awaitingApply.delete(index);
      for (const waiter of waiters) waiter.complete(index);
    }
  }

  #onChanges(changes: Changes, isBatch: boolean): void {
    if (this.#standalone === undefined) {
      const all = this.#withRecord(changes, this.#now());
      if (all.size > 0) this.#lastWrite = this.#write(this.#lastWrite, all, isBatch);
      return;
    }
    this.#standalone.stage(changes);
    if (isBatch) this.#engine.stored();
  }

  /** A state that is known to differ from the leader's is not worth a record. */
  #withRecord(changes: Changes, nowMs: number): Changes {
    const { recorder } = this.#guard;
    recorder.onChanges(changes);
    return this.#leaderCheck.differs ? changes : recorder.withRecord(changes, nowMs);
  }

  /** Writes changes after the earlier ones. */
  async #write(earlier: Promise<void>, changes: Changes, isBatch: boolean): Promise<void> {
    await earlier;
    if (changes.size === 0 || this.#status.error !== undefined) return;
    try {
      await this.#store.write(changes);
    } catch (error) {
      this.#fail(storageError(error));
      return;
    }
    if (!isBatch || this.#closed !== undefined) return;
    this.#engine.stored();
    this.wake();
  }

  /** Transfers the leadership, waits for the requests in flight, and closes the store. */
  stop(): Promise<void> {
    if (this.#closed === undefined && this.#leavingMs === undefined) {
      this.#leavingMs = this.#now();
      this.#engine.leave(this.#leavingMs);
      this.wake();
    }
    return this.#end.promise;
  }

  /** Stops without a leadership transfer, optionally with an error. Resolves when the store is closed. */
  end(error?: ServiceError): Promise<void> {
    if (this.#closed === undefined) this.#close(error);
    return this.#end.promise;
  }

  #fail(error: ServiceError): void {
    if (this.#closed !== undefined) return;
    this.#close(error);
    if (this.#isRunning) this.#hooks.onError(error);
  }

  /** Shuts the node down, optionally with an error. */
  #close(error?: ServiceError): void {
    this.#timer.end();
    this.#unlisten();
    if (error === undefined) {
      const unsaved = this.#engine.unsaved();
      const changes = this.#standalone === undefined ? this.#withRecord(unsaved, Infinity) : unsaved;
      this.#lastWrite = this.#write(this.#lastWrite, changes, false);
    }
    const { term, members } = this.#status;
    const problems = error === undefined ? [] : [error.message];
    const isOutdated = this.#status.isOutdated || error?.detail === "outdated";
    const version = isOutdated ? undefined : this.#machine.versions.current;
    this.#status = { role: "stopped", leader: undefined, term, members, problems, error, version, isOutdated };
    const closed = this.#lastWrite.then(() => this.#store.close());
    this.#closed = error === undefined ? closed : closed.catch(() => {}); // The first error is the one to report.
    this.#end.resolve(this.#closed);
    // After a trap, the node's memory is inconsistent and cannot be freed.
    if (!(error?.cause instanceof WebAssembly.RuntimeError)) this.#engine.free();
    for (const report of this.#takeReports()) report.reject(this.#stoppedError());
    this.#leaderCheck.end(this.#stoppedError());
    this.#rejectAll(() => this.#stoppedError());
    this.#publish();
  }

  #rejectAll(error: () => ServiceError): void {
    for (const waiter of [...[...this.#awaitingApply.values()].flat(), ...this.#requests.values()])
      waiter.reject(error());
    this.#requests.clear();
    this.#awaitingApply.clear();
  }

  #stoppedError(): ServiceError {
    const { error } = this.#status;
    return error === undefined
      ? new ServiceError("stopped", "this node was stopped")
      : new ServiceError("stopped", `this node has stopped: ${error.message}`, error.cause, error.detail);
  }
}
