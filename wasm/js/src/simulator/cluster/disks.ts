import type { ClusterState } from "./state.js";
import { diskTime, workTime } from "./schedule.js";

/** The ids in a line such as `write 1,2 3`. */
function idsOf(line: string, all: Iterable<number>): number[] {
  const ids = line.split(" ")[1] ?? "";
  return ids === "*" ? [...all] : ids.split(",").map(Number);
}

/** Updates the disks after a line. */
export function updateDisks(state: ClusterState, line: string): void {
  const [verb] = line.split(" ", 1);
  const targets = verb === "write" || verb === "report" ? idsOf(line, state.outline.keys()) : [];
  for (const [id, node] of state.outline) {
    if (node?.isAsynchronous !== true) {
      state.disks.delete(id);
      continue;
    }
    const { doneAt, hasNews } = state.disks.get(id) ?? { doneAt: undefined, hasNews: false };
    const isTarget = targets.includes(id);
    const isAtWork = doneAt !== undefined && !(verb === "write" && isTarget);
    state.disks.set(id, {
      doneAt: node.waitingWrites === 0 ? undefined : isAtWork ? doneAt : state.now + diskTime(state, id),
      hasNews: isTarget ? verb === "write" : hasNews,
    });
  }
}

/** Handles `#: stick 2`, which freezes the disk of node 2, and `#: unstick 2`, which restarts its pending write. */
export function setDiskFrozen(state: ClusterState, id: number, isStuck: boolean): void {
  if (!state.outline.has(id)) throw new SyntaxError(`there is no node ${id}, whose disk could get stuck`);
  const others = [...state.stuck].filter((other) => other !== id);
  state.stuck = new Set(isStuck ? [...others, id] : others);
  const disk = state.disks.get(id);
  if (disk?.doneAt !== undefined) state.disks.set(id, { ...disk, doneAt: state.now + diskTime(state, id) });
  const next = state.outline.get(id)?.next;
  if (next !== undefined && state.work.has(id)) state.work.set(id, state.now + workTime(state, id, next));
}
