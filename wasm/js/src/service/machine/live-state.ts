import { type Application, type SavedState, parseSaved } from "./application.js";
import { inThePast } from "./clock.js";
import { cloneExactly, findDifference } from "./difference.js";
import { type SnapshotDefect, loadChanges, saveOmits } from "./snapshot-defect.js";

/** Up to this saved length, a state is cheap enough to be saved after each change. */
export const SMALL_LENGTH = 1 << 16;

export function isSame(a: SavedState, b: SavedState | undefined): boolean {
  if (typeof a === "string" || typeof b !== "object") return a === b;
  if (a.length !== b.length) return false;
  // `every` takes ten times as long.
  for (let at = 0; at < a.length; at += 1) if (a[at] !== b[at]) return false;
  return true;
}

/** Like {@link isSame}, whatever the order of the keys. */
export function isEquivalent(a: SavedState, b: SavedState): boolean {
  return isSame(a, b) || findDifference(parseSaved(a), parseSaved(b)) === undefined;
}

/** Returns whether `save` gives this result at another time too, so that another result means another state. */
export function isTimeless<State, Command>(
  application: Application<State, Command>,
  state: State,
  saved: SavedState,
): boolean {
  return isEquivalent(
    saved,
    inThePast(() => application.save(state)),
  );
}

/**
 * The state to which committed commands are applied, and the state that the application sees.
 *
 * Listeners, frameworks and other tabs notice a change by a new object. So where `apply` may have changed the state in
 * place, they get a copy.
 */
export class LiveState<State, Command> {
  readonly #application: Application<State, Command>;
  #state: State;
  /** The saved form of `#state`, if that was needed since the last change. */
  #saved: SavedState | undefined;
  /** The length of the last saved form. */
  #length = 0;
  /** The last value of {@link shown}, and its saved form if that is known. */
  #shown: { readonly state: State; readonly saved: SavedState | undefined } | undefined;
  /** What has happened to `#state` since `#shown` was set. */
  #change: "none" | "maybe-mutated" | "replaced" = "maybe-mutated";

  /** `length` is that of the snapshot from which the state was loaded. */
  constructor(application: Application<State, Command>, state: State, length = 0) {
    this.#application = application;
    this.#state = state;
    this.#length = length;
  }

  /** The state itself. Only committed commands may run on it, and {@link set} must follow. */
  get value(): State {
    return this.#state;
  }

  /** The length of the state when it was last saved or loaded. */
  get savedLength(): number {
    return this.#length;
  }

  get isSmall(): boolean {
    return this.#length <= SMALL_LENGTH;
  }

  /** The saved form, if it is small and at hand. */
  get lastSaved(): SavedState | undefined {
    return this.isSmall ? this.#saved : undefined;
  }

  /** Undoes what the application has done to a small state that it was shown, such as sorting a list in place. */
  restore(): void {
    const [application, shown] = [this.#application, this.#shown];
    if (this.#change !== "none" || shown?.saved === undefined || shown.state !== this.#state) return;
    if (Object.isFrozen(this.#state)) return;
    try {
      const saved = application.save(this.#state);
      if (isSame(saved, shown.saved) || !isTimeless(application, this.#state, saved)) return;
      this.#state = application.load(shown.saved);
      application.warn("a change to the shown state was undone", "copy it first");
    } catch {
      // `copy` warns of it.
    }
  }

  /** Records the state after a command, also after a rejected command. */
  set(state: State): void {
    if (state !== this.#state) this.#change = "replaced";
    else if (this.#change === "none") this.#change = "maybe-mutated";
    this.#state = state;
    this.#saved = undefined;
  }

  save(): SavedState {
    const saved = this.#saved ?? this.#application.save(this.#state);
    this.#length = saved.length;
    this.#saved = saved;
    return saved;
  }

  /** Returns a state on which `apply` can run without any effect on this state, if `save` and `load` work. */
  copy(): State | undefined {
    return this.#application.isMutable ? this.#application.tryCopy(() => this.save()) : this.#state;
  }

  /** Returns whether the state is known to differ from an earlier saved form. */
  differsFrom(earlier: SavedState): boolean {
    const saved = this.#trySave();
    return saved !== undefined && !isSame(saved, earlier);
  }

  /** Returns whether the state is known to have this saved form. */
  savesAs(expected: SavedState): boolean {
    const saved = this.#trySave();
    return saved !== undefined && isEquivalent(saved, expected);
  }

  get canBeSaved(): boolean {
    return this.#trySave() !== undefined;
  }

  /** Returns a copy through `save` and `load`. If they fail or change the state, warns and returns why. */
  exactCopy(): { readonly copy: State } | SnapshotDefect {
    const result = this.#application.roundTrip(() => this.save());
    if (!("copy" in result)) return result;
    const path = findDifference(this.#state, result.copy);
    if (path === undefined) return result;
    const defect = this.#savesLike(result.copy) ? saveOmits : loadChanges;
    return this.#application.report(defect(`state${path}`));
  }

  /** Returns why `save` and `load` do not restore the state, and warns of that. */
  findDefect(): SnapshotDefect | undefined {
    const result = this.exactCopy();
    if (!("copy" in result)) return result;
    // Only `save` can see private fields.
    if (!this.#application.isMutable || this.#savesLike(result.copy)) return undefined;
    return this.#application.report(loadChanges("`save` has another result for the loaded state"));
  }

  #savesLike(copy: State): boolean {
    return new LiveState(this.#application, copy).savesAs(this.save());
  }

  /** The state for the application: a new object after each change. */
  get shown(): State {
    if (!this.#application.isMutable) return this.#state;
    if (typeof this.#state !== "object" || this.#change === "replaced") {
      this.#shown = { state: this.#state, saved: this.isSmall ? this.#trySave() : undefined };
    } else if (this.#change === "maybe-mutated") {
      const saved = this.#trySave();
      if (saved === undefined || !isSame(saved, this.#shown?.saved)) {
        const copy = saved === undefined ? this.copy() : this.#application.tryCopy(() => saved);
        this.#shown = { state: copy ?? cloneExactly(this.#state) ?? this.#state, saved };
      }
    }
    this.#change = "none";
    return this.#shown!.state;
  }

  /** The state for the result of a write. A copy of a large state for each command of a batch would cost too much. */
  get result(): State {
    return this.isSmall ? this.shown : this.#state;
  }

  #trySave(): SavedState | undefined {
    try {
      return this.save();
    } catch {
      return undefined; // `copy` warns of it.
    }
  }
}
