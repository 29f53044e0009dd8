import type { Engine } from "../engine/engine.js";
import { ServiceError } from "../base/error.js";
import type { Apply } from "../base/items.js";
import type { MachineState } from "../machine/machine.js";
import { DETERMINISM } from "../machine/replay-check.js";
import type { Report, Revision } from "./report.js";
import type { Transport } from "../base/transport.js";
import { RELOAD } from "../machine/versions.js";
import { Checksums } from "./checksums.js";
import { History } from "./history.js";
import { LeaderSide } from "./leader.js";
import { BYTES_PER_MS, type Message, type Received, type Send, decodePacket, encodePacket } from "./packet.js";
import { type Cause, Repair } from "./repair.js";

/** How long results wait for the next part of the leader's state. */
const HOLD_MS = 10_000;
/** How long the status shows a difference. */
const PROBLEM_MS = 60_000;

const difference = (id: number): string =>
  `the state has differed from that of node ${id}, and the leader's state counts: all nodes need the same ` +
  `\`apply\`, a new rule needs a new \`version\`, and ${DETERMINISM}`;

const OTHER_RULES =
  "the command was applied, but the leader has applied it by other rules: it runs other code, or its JavaScript engine calculates differently. " +
  `Do not send it again: ${RELOAD}, and look at the state`;
const OTHER_LOG = "this node has writes that the leader lacks, so it cannot tell what became of this call";
const NO_STATE = "this node's state differs from the leader's, which has not arrived: wait, and look at the state";

const HEALED: Revision = { isHealed: true, doubt: undefined };
const inDoubt = (why: string): ServiceError => new ServiceError("timed-out", why, undefined, "unknown");

/**
 * Keeps a follower from answering with another state than its leader has.
 *
 * If the leader's checksum differs, the follower holds its results, and fetches the leader's state. It takes that state
 * if both have applied the same commands. Otherwise it has a last copy, and seals itself.
 */
export class LeaderCheck<State, Command> {
  readonly #machine: MachineState<State, Command>;
  readonly #engine: Engine;
  readonly #send: Send;
  readonly #onReplaced: () => void;
  readonly #history = new History();
  readonly #id: number;
  #cluster: number | undefined;
  #nowMs = 0;
  #leader: { readonly id: number | undefined; readonly sinceMs: number } = { id: undefined, sinceMs: 0 };
  /** Defined while this node leads. */
  #asLeader: LeaderSide<State, Command> | undefined;

  readonly #checksums = new Checksums(this.#history);
  /** Whether a comparison has succeeded, so that the next difference does not stem from a replay of old commands. */
  #hasAgreed = false;
  /** Defined while the state is known to differ. */
  #repair: Repair<State, Command> | undefined;
  #nextRepairMs = 0;
  /** Whether the replay at the start has ended. Until then, the node's own record can still fill a gap. */
  #hasStarted = false;
  /** Since when a state with a gap waits for the leader's. The wait begins anew with each part, and while no node leads. */
  #gapSinceMs = 0;

  #held: Report[] = [];
  #heldSinceMs = 0;
  /** Defined if the state was replaced while results were held. */
  #revision: Revision | undefined;
  #problemEndMs = Infinity;
  problems: readonly string[] = [];

  /** `onReplaced` is called when the state has ceased to follow from this node's log. */
  constructor(machine: MachineState<State, Command>, engine: Engine, transport: Transport, onReplaced: () => void) {
    this.#machine = machine;
    this.#engine = engine;
    this.#id = engine.view().id;
    this.#send = (to, message) => transport.send(to, encodePacket(to, this.#id, this.#clusterId(), message));
    this.#onReplaced = onReplaced;
  }

  /** A static cluster gets its ID after its first election. Any other has 0, so that is read only once in a run. */
  #clusterId(): number {
    this.#cluster ??= this.#engine.view().cluster;
    return this.#cluster;
  }

  get differs(): boolean {
    return this.#repair !== undefined || this.#machine.gap !== undefined;
  }

  get #mustWait(): boolean {
    return this.differs || this.#checksums.isDue;
  }

  /** Delivers a result, unless the state differs or is about to be compared. */
  report(report: Report): void {
    if (this.#held.length === 0) {
      if (!this.#mustWait) return report.deliver();
      [this.#heldSinceMs, this.#revision] = [this.#nowMs, undefined];
    }
    this.#held.push(report);
  }

  /** Called when the node stops. Only a known difference keeps a result back. */
  end(error: ServiceError): void {
    if (!this.differs) this.#release();
    for (const report of this.#held.splice(0)) report.reject(error);
  }

  /** Called after the state was loaded from a snapshot. */
  onLoad(): void {
    this.#history.onLoad();
    if (this.#repair !== undefined) this.#revision ??= HEALED;
    this.#repair = undefined;
  }

  /** Called before a command is applied. */
  onCommand(item: Apply): void {
    this.onApplied(item.index - 1);
    this.#checksums.onCommand(item.index);
    this.#repair?.onCommand(item);
    this.#history.onCommand(item.index, item.command);
  }

  onApplied(index: number): void {
    this.#history.onApplied(index);
    this.#compare();
  }

  /** Called before the engine sends a packet. */
  beforeSend(to: number, nowMs: number): void {
    this.#asLeader?.beforeSend(to, nowMs);
  }

  /** Returns the type of a comparison's packet. */
  receive(packet: Uint8Array, nowMs: number): Message["type"] | undefined {
    const received = decodePacket(packet, this.#id);
    if (received !== undefined) this.#receive(received, nowMs);
    return received?.message?.type;
  }

  #receive({ from, cluster, message }: Received, nowMs: number): void {
    this.#nowMs = nowMs;
    this.#asLeader?.onHeard(from, nowMs);
    if (message === undefined || cluster !== this.#clusterId()) return;
    switch (message.type) {
      case "checksum":
        return message.version === this.#machine.versions.own ? this.#checksums.add(message, from) : undefined;
      case "ask":
        return this.#asLeader?.onAsk(from, message);
      case "part":
        if (from !== this.#leader.id) return undefined;
        this.#heldSinceMs = this.#gapSinceMs = nowMs; // On a slow link, results wait as long as the state takes.
        return this.#repair?.onPart(message, from, nowMs);
      case "differed":
        return this.#showDifference(from);
    }
  }

  /** Called after each run of the event loop. Returns whether that can have changed the status. */
  step(leader: number | undefined, nowMs: number): boolean {
    const [problems, differed] = [this.problems, this.differs];
    this.#nowMs = nowMs;
    this.#hasStarted = true;
    if (this.#cluster === 0) this.#cluster = undefined;
    if (nowMs > this.#problemEndMs) [this.problems, this.#problemEndMs] = [[], Infinity];
    this.#stopAtLastingGap(leader);
    if (leader !== this.#leader.id) this.#onLeader(leader);
    this.#asLeader?.step(nowMs);
    this.#compare();
    if (this.differs && leader !== undefined) this.#askForState(leader);
    const isOverdue = nowMs - this.#heldSinceMs > HOLD_MS;
    if (this.differs && isOverdue) this.#revise({ isHealed: false, doubt: inDoubt(NO_STATE) });
    else if (!this.#mustWait || isOverdue) this.#release();
    return differed || problems !== this.problems;
  }

  /** Only a leader's state can fill a gap. So this throws if this node leads, or if its leader sends no state. */
  #stopAtLastingGap(leader: number | undefined): void {
    const { gap } = this.#machine;
    const waitedMs = this.#nowMs - Math.max(this.#gapSinceMs, this.#nextRepairMs);
    if (gap === undefined || leader === undefined) this.#gapSinceMs = this.#nowMs;
    else if (leader === this.#id || waitedMs > HOLD_MS) throw gap;
  }

  #onLeader(id: number | undefined): void {
    this.#leader = { id, sinceMs: this.#nowMs };
    // Without that leader, the entries of its checksum may never come.
    if (id !== this.#checksums.sender) this.#checksums.clear();
    this.#asLeader = id === this.#id ? new LeaderSide(this.#machine, this.#history, this.#send) : undefined;
    if (this.#asLeader === undefined) return;
    // Its own state counts from now on. A stop would cost the majority, and a restart would give the same state.
    if (this.differs) this.#showDifference(this.#checksums.sender!);
    this.#repair = undefined;
  }

  #askForState(leader: number): void {
    // A new leader of another version or release sends no checksum and no state.
    const isSilent = this.#checksums.sender !== leader && this.#nowMs - this.#leader.sinceMs > HOLD_MS;
    if (isSilent && this.#machine.gap === undefined) {
      this.#repair = undefined;
      return this.#revise({ isHealed: false, doubt: inDoubt(NO_STATE) });
    }
    const request = this.#repair?.pollRequest(this.#nowMs);
    if (request !== undefined) this.#send(leader, request);
  }

  #compare(): void {
    const cause = this.#repair?.tryFinish();
    if (cause !== undefined) this.#endRepair(cause, this.#repair!.hasOwnResults);
    if (this.#machine.gap !== undefined && this.#hasStarted)
      this.#repair ??= new Repair(this.#machine, this.#history, this.#nextRepairMs);
    const expected = this.differs ? undefined : this.#checksums.takeCurrent();
    if (expected === undefined) return;
    const own = this.#machine.checksum(expected);
    this.#hasAgreed ||= own === expected;
    if (own === expected || own === undefined || this.#engine.view().isSealed) this.#release();
    else this.#repair = new Repair(this.#machine, this.#history, this.#nextRepairMs);
  }

  #endRepair(cause: Cause, hasOwnResults: boolean): void {
    this.#repair = undefined;
    if (cause === "other-log") {
      if (this.#machine.gap !== undefined) throw this.#machine.gap;
      this.#engine.keepLastCopy();
      return this.#revise({ isHealed: false, doubt: inDoubt(OTHER_LOG) });
    }
    this.#onReplaced();
    this.#nextRepairMs = this.#nowMs + this.#machine.savedLength / BYTES_PER_MS;
    this.#revision ??= HEALED;
    if (hasOwnResults) this.#checksums.compareAgain();
    if (cause === "other-results" && this.#hasAgreed) {
      const leader = this.#checksums.sender ?? this.#leader.id!;
      this.#showDifference(leader);
      this.#send(leader, { type: "differed" });
      this.#revision = { isHealed: true, doubt: inDoubt(OTHER_RULES) };
      // Only the leader knows which of those commands it has rejected.
      if (hasOwnResults) this.#repair = new Repair(this.#machine, this.#history, this.#nextRepairMs);
    } else if (cause === "other-results") {
      console.warn("raftbare: a replay has given another state, so this node takes the leader's");
    }
    this.#hasAgreed = true;
  }

  #release(): void {
    if (this.#revision !== undefined) return this.#revise(this.#revision);
    for (const report of this.#held.splice(0)) report.deliver();
  }

  #revise(revision: Revision): void {
    for (const report of this.#held.splice(0)) report.revise(revision);
  }

  #showDifference(peer: number): void {
    if (this.problems.length === 0) {
      this.problems = [difference(peer)];
      console.warn(`raftbare: ${this.problems[0]}`);
    }
    this.#problemEndMs = this.#nowMs + PROBLEM_MS;
  }
}
