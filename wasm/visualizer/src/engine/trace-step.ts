import type { Step } from "raftbare/simulator";
import { withStates } from "./recording.js";
import type { NodeStatus, Trace } from "./trace.js";

/** Adds the results of a step to a trace. */
export function traceStep(trace: Trace, { line, at, place, played, before, after }: Step): void {
  const [verb, ids = ""] = line.split(" ");
  if (verb === "witness") for (const id of ids.split(",")) trace.witnesses.add(Number(id));
  const changed = new Map<number, NodeStatus>();
  for (const [id, node] of after.outline) {
    const was = before.outline.get(id);
    if (node === undefined) continue;
    const isSame =
      was?.role === node.role && was.currentTerm === node.currentTerm && was.commitIndex === node.commitIndex;
    const { role, currentTerm, commitIndex } = node;
    if (!isSame) changed.set(id, { role, term: Number(currentTerm), commit: Number(commitIndex) });
  }
  for (const event of withStates(played.recorded, changed)) trace.add({ ...event, at }, place);
}
