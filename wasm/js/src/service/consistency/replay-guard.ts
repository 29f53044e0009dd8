import { inThePast } from "../machine/clock.js";
import type { Engine } from "../engine/engine.js";
import { ServiceError } from "../base/error.js";
import type { Apply, Item } from "../base/items.js";
import { RECORD_KEY, lastIndexIn } from "../storage/keys.js";
import type { MachineState } from "../machine/machine.js";
import { findChange, hasShapeOf, isConverted } from "../machine/state-change.js";
import { isVoter, votersOf } from "../engine/view.js";
import { type StateRecord, decodeRecord } from "../storage/record.js";
import { Recorder } from "./recorder.js";

type Step = Extract<Item, { type: "load" | "apply" }>;

/** A replay that has not reached its record yet. */
interface Replay {
  readonly record: StateRecord;
  readonly rows: ReadonlyMap<number, Uint8Array>;
  readonly steps: Step[];
  /** Whether the record takes the place of the commands up to its index. */
  isSkipped: boolean;
}

const refusal = (change: string): string =>
  `this \`apply\` would change confirmed writes: a replay of the log ${change}. Nothing was changed. ` +
  "Deploy the previous code, which finds all data. To change a rule, raise `version`, and keep the old rule for an " +
  "older `context.version`. To change the state's shape, also convert it in `load`. " +
  "If only a rule, Node.js or the browser has changed, or if you are undoing an `apply` that threw under this same " +
  "`version`, you can keep the recorded state and this code instead: start " +
  "once with `skipReplay: true` in the machine. If the recorded state is the wrong one, because the previous code had " +
  `a faulty \`load\` or has never written, take the replay: delete row ${RECORD_KEY}, as docs/reference/formats.md shows`;

/**
 * Keeps a replay from changing a state that this node has shown.
 *
 * The node records its state together with its commit index, and keeps its log. If the replay at the next start gives
 * another state, the node continues from the record where no other voter and no later command can contradict it, and
 * otherwise does not start. After a kill, commands follow the record. Only their verdicts are checked.
 */
export class ReplayGuard<State, Command> {
  readonly #machine: MachineState<State, Command>;
  readonly #engine: Engine;
  readonly #isLeader: () => boolean;
  readonly #node: number;
  #replay: Replay | undefined;
  /** The index of the stored state, or `Infinity` if a member has no record. */
  readonly #recorded: number;
  readonly #lastStored: number;
  #isReplaying = true;
  readonly recorder: Recorder<State, Command>;

  constructor(
    machine: MachineState<State, Command>,
    engine: Engine,
    rows: ReadonlyMap<number, Uint8Array>,
    isStandalone: boolean,
    isLeader: () => boolean,
  ) {
    this.#machine = machine;
    this.#engine = engine;
    this.#isLeader = isLeader;
    this.#node = engine.view().id;
    const stored = decodeRecord(rows.get(RECORD_KEY));
    const record = stored?.node === this.#node ? stored : undefined;
    // An earlier version cannot read the record, and may be the repair. It replaces the record when it reaches its index.
    const isReadable = record !== undefined && record.own <= machine.versions.own;
    this.recorder = new Recorder(machine, this.#node, record === undefined ? 0 : record.index - Number(!isReadable));
    if (isReadable) this.#replay = { record, rows, steps: [], isSkipped: record.replacesLog || machine.skipsReplay };
    // A standalone node starts from a snapshot instead of a record.
    this.#recorded = isReadable || isStandalone ? (record?.index ?? 0) : Infinity;
    this.#lastStored = lastIndexIn(rows);
  }

  /** Called after the state was loaded from a snapshot. */
  onLoad(step: Step): void {
    this.#replay?.steps.push(step);
    this.recorder.onLoad();
  }

  /** Applies a committed command. Throws if the node must not start. */
  apply(step: Apply): void {
    // A snapshot can be newer than the record.
    if (step.index > (this.#replay?.record.index ?? 0)) this.#replay = undefined;
    if (this.#replay === undefined) {
      // A follower leaves such a command to its leader, with which it compares its state.
      const isUnrecorded = step.index > this.#recorded && step.index <= this.#lastStored;
      this.#machine.apply(step, isUnrecorded && (this.#isReplaying ? this.#isVoter : this.#isLeader()));
      this.recorder.isConfirmed = step.index > this.#lastStored;
      if (this.#machine.gap !== undefined && this.#isReplaying && this.#isVoter) throw this.#machine.gap;
    } else {
      this.#applyRecorded(step, this.#replay);
    }
    this.recorder.onCommand(step.index, this.#isReplaying);
  }

  /** Called after each turn of the engine. The first turn has the whole replay. */
  onTurn(): void {
    this.#replay = undefined;
    this.#isReplaying = false;
  }

  #applyRecorded(step: Apply, replay: Replay): void {
    replay.steps.push(step);
    try {
      if (!replay.isSkipped) this.#machine.apply(step);
    } catch (error) {
      // The leader may have passed this command by a snapshot, and nobody could repair a page.
      if (this.#isVoter) throw error;
      console.warn("raftbare: a replay of the log has failed, so this node continues from the state that it had");
      replay.isSkipped = true;
    }
    const { record } = replay;
    if (step.index < record.index) return;
    this.recorder.isConfirmed = !record.isUnconfirmed;
    if (!replay.isSkipped && !this.#prefersRecord(replay)) return;
    this.#machine.load(record.state);
    this.#machine.versions.current = record.current;
    // A new member would replay those commands with code that no longer fits them.
    this.#engine.dropLogAtNextSnapshot();
    this.recorder.onRestored(record);
  }

  /** Returns whether the replay has changed the recorded state. Throws if the record cannot replace the replay either. */
  #prefersRecord(replay: Replay): boolean {
    const change = this.#findChange(replay.record);
    // A command that fails now has made no lasting difference.
    if (change === undefined) return this.#machine.gap !== undefined;
    if (!this.#mayContinue(replay) && this.#isRepeatable(replay.steps))
      throw new ServiceError("stopped", refusal(change));
    console.warn(`raftbare: a replay of the log ${change}, so this node continues from the state that it had`);
    return true;
  }

  #findChange({ state }: StateRecord): string | undefined {
    try {
      return findChange(this.#machine, state);
    } catch (error) {
      if (this.#isVoter) throw error;
      return undefined; // `load` fails at the record. The leader checks the replay.
    }
  }

  /** A learner is checked by its leader. A voter's new rules must meet no command that was confirmed under the old. */
  #mayContinue(replay: Replay): boolean {
    if (!this.#isVoter) return true;
    const isOnlyVoter = votersOf(this.#engine.view()).length === 1;
    return (
      isOnlyVoter && this.#canReplaceLog(replay) && !this.#engine.hasCommandsAfter(replay.rows, replay.record.index)
    );
  }

  /** The next snapshot drops the log for good. So neither the record nor this code's reading of it may be in doubt. */
  #canReplaceLog({ record, steps }: Replay): boolean {
    const states = [record.state, ...steps.flatMap((step) => (step.type === "load" ? [step.state] : []))];
    const hasConversion = states.some((state) => isConverted(this.#machine, state));
    return !record.isUnconfirmed && !hasConversion && hasShapeOf(this.#machine, record.state);
  }

  get #isVoter(): boolean {
    return isVoter(this.#engine.view());
  }

  /** If a second replay gives a third state, the previous code would not find the data either. */
  #isRepeatable(steps: readonly Step[]): boolean {
    const again = this.#machine.blank();
    try {
      const saved = inThePast(() => {
        for (const step of steps) {
          if (step.type === "load") again.load(step.state);
          else again.apply(step);
        }
        return again.save();
      });
      return findChange(this.#machine, saved) === undefined;
    } catch {
      return false;
    }
  }
}
