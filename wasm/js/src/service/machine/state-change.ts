// Compares a node's state with one that `MachineState.save` has written after the same commands.
import { parseSaved } from "./application.js";
import { cloneExactly, findDifference } from "./difference.js";
import { isSame } from "./live-state.js";
import type { MachineState } from "./machine.js";

const ROUNDING = { allowsRounding: true };

/** Returns whether the other state equals the node's, apart from the last digits of fractions. */
export function differsOnlyByRounding<State, Command>(
  machine: MachineState<State, Command>,
  other: Uint8Array,
): boolean {
  const loaded = machine.blank();
  const { saved } = loaded.load(other);
  if (!machine.rejections.equals(loaded.rejections)) return false;
  return (
    findDifference(parseSaved(saved), parseSaved(machine.saved), ROUNDING) === undefined ||
    isSameWhenLoaded(machine, loaded)
  );
}

/** A `save` that returns bytes or a text hides the numbers and the order of the keys, so this compares what `load` gives. */
function isSameWhenLoaded<State, Command>(
  machine: MachineState<State, Command>,
  other: MachineState<State, Command>,
): boolean {
  const { saved } = machine;
  if (typeof saved === "string" && !saved.startsWith('"')) return false;
  const own = machine.blank();
  own.load(machine.save());
  if (findDifference(other.state, own.state, ROUNDING) !== undefined) return false;
  // If no rounding explains the other saved form, a private field can. A state that can be cloned has none.
  return findDifference(other.state, own.state) !== undefined || cloneExactly(own.state) !== undefined;
}

/** Returns whether `load` converts a state that `MachineState.save` has written. */
export function isConverted<State, Command>(machine: MachineState<State, Command>, bytes: Uint8Array): boolean {
  const loaded = machine.blank();
  return loaded.wasConvertedFrom(loaded.load(bytes).saved);
}

/** Returns whether each field of a recorded state is in the node's state too, with the same type. */
export function hasShapeOf<State, Command>(machine: MachineState<State, Command>, recorded: Uint8Array): boolean {
  const original = parseSaved(machine.blank().load(recorded).saved);
  return (
    findDifference(original, parseSaved(machine.saved), { allowsNewFields: true, allowsNewValues: true }) === undefined
  );
}

/** Describes what the node's state has changed of a recorded one. `load` may convert that, and new fields change nothing. */
export function findChange<State, Command>(
  machine: MachineState<State, Command>,
  recorded: Uint8Array,
): string | undefined {
  const bytes = machine.trySave();
  if (bytes === undefined || isSame(bytes, recorded)) return undefined;
  const earlier = machine.blank();
  const original = parseSaved(earlier.load(recorded).saved);
  const [converted, own] = [earlier.saved, machine.saved].map(parseSaved);
  const find = (allowsNewFields: boolean): string | undefined => {
    const leniency = { ...ROUNDING, allowsNewFields };
    return findDifference(original, own, leniency) === undefined ? undefined : findDifference(converted, own, leniency);
  };
  if (find(false) === undefined || isSameWhenLoaded(machine, earlier)) return undefined;
  // A command that is no longer rejected can add a key, which would look like a new field.
  if (!machine.rejections.equals(earlier.rejections)) return "rejects other commands than before";
  const path = find(true);
  return path === undefined ? undefined : `gives another value for state${path}`;
}
