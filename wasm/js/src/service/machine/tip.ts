// The verdict: the leader runs each command first, and stores with it whether `apply` has thrown.
//
// Ann removes a row while Bob edits it, and both dry runs pass. The leader runs Bob's edit on its tip, the state after
// all commands in its log. There, `apply` throws, so the edit enters the log with the verdict "rejected". No node
// applies that edit, whichever code it runs now or after a deployment.
//
// A command with the verdict "passed" counts just as finally. If `apply` throws at it, this node has other code than
// that leader had, and its state has a gap: see `MachineState.gap`. A follower then takes the leader's state. A leader,
// a standalone node and a voter that starts stop, and keep their data.
//
// A state with `save` can be half changed by an exception, so it has no tip, and its commands get no verdict.
// `wasm/src/service/verdicts.rs` calls this code, and `commands.ts` has the format.
import type { Application } from "./application.js";
import { type Verdict, decodeCommand } from "./commands.js";
import { rejectsCommand } from "./failures.js";
import type { Apply } from "../base/items.js";
import { isSame } from "./live-state.js";
import { type Serials, follows } from "./serials.js";

/**
 * The leader's frozen state after all commands in its log, also those that are not committed. A proposed command can
 * only be committed right after them. So it has the same outcome here as on every node with the same code.
 */
export class Tip<State, Command> {
  readonly #application: Application<State, Command>;
  readonly #version: number;
  readonly #applied: Serials;
  /** The serials that are ahead of `#applied`. */
  readonly #serials = new Map<number, number>();
  /** `undefined` after a command at which this node will stop. */
  #state: State | undefined;
  /** The results that are not applied yet, by index. */
  readonly #results = new Map<number, { readonly item: Apply; readonly before: State; readonly after: State }>();
  readonly #keepsAllResults: boolean;
  /** The index of the last command. */
  index = 0;

  /**
   * In a cluster, the results of all uncommitted commands could take gigabytes, so a tip keeps only the last one. A
   * standalone node holds each result for its writer anyway. With `keepsAllResults`, it runs no command a second time.
   */
  constructor(
    application: Application<State, Command>,
    version: number,
    state: State,
    serials: Serials,
    keepsAllResults: boolean,
  ) {
    this.#keepsAllResults = keepsAllResults;
    this.#application = application;
    this.#version = version;
    this.#state = state;
    this.#applied = serials;
  }

  /**
   * Runs the next command. Returns its verdict, unless nodes drop the command or stop at it. `isLogged`: the command is
   * in the log already, so this leader cannot reject it.
   */
  advance(item: Apply, isLogged: boolean): Verdict | undefined {
    const { version, command, tag, rejectsOnError, verdict } = decodeCommand<Command>(item.command);
    const [{ index, timeMs, agreed }, before] = [item, this.#state];
    this.index = index;
    if (tag !== undefined) {
      if (!follows(this.#serials.get(tag[0]) ?? this.#applied.last(tag[0]), tag)) return undefined;
      this.#serials.set(tag[0], tag[1]);
    }
    if (verdict === "rejected") return verdict;
    this.#state = undefined;
    if (before === undefined || version > this.#version) return undefined;
    try {
      this.#state = this.#application.apply(before, command, { index, timeMs, version: agreed || version });
      if (!this.#keepsAllResults) this.#results.clear();
      this.#results.set(index, { item, before, after: this.#state });
      return "passed";
    } catch (error) {
      if (isLogged && (verdict === "passed" || !rejectsCommand(error, rejectsOnError))) return undefined;
      this.#state = before;
      return "rejected";
    }
  }

  /** Returns the result of a committed command, if it is at hand. */
  takeResult({ index, timeMs, agreed, command }: Apply, state: State): State | undefined {
    const result = this.#results.get(index);
    this.#results.delete(index);
    if (result?.before !== state) return undefined;
    const { item, after } = result;
    const isSameContext = item.timeMs === timeMs && item.agreed === agreed;
    return isSameContext && isSame(item.command, command.subarray(0, -1)) ? after : undefined;
  }
}
