import { describe } from "../../check.js";
import { warnOnce } from "../../warn.js";
import type { ClusterState } from "./state.js";

const FORM = "takes one array of node numbers for each group, as in partition([1, 2], [3, 4, 5])";

/** The lines that put nodes into groups which cannot reach each other. */
export function partitionLines(all: readonly number[], groups: readonly (readonly number[])[]): string[] {
  const groupOf = (id: number): readonly number[] | undefined =>
    groups.find((group) => {
      if (typeof group?.includes !== "function") throw new TypeError(`partition ${FORM}, got ${describe(group)}`);
      return group.includes(id);
    });
  const cuts = all.flatMap((from) => {
    const group = groupOf(from);
    const others = all.filter((to) => to !== from && (group === undefined || groupOf(to) !== group));
    return others.length > 0 ? [`cut ${from}->${others.join(",")}`] : [];
  });
  const unknown = groups.flat().filter((id) => !all.includes(id));
  if (unknown.length > 0) warnOnce("partition", `${FORM}: ${describe(unknown[0])} is not a node of this cluster`);
  return ["mend", ...cuts];
}

/** The lines that keep a new node from bridging a partition. It joins the leader's side, or else the largest one. */
export function joinSideLines(state: ClusterState, node: number, leader: number | undefined): string[] {
  const all = [...state.outline.keys()];
  const sides = (leader === undefined ? all : [leader]).map((id) => sideOf(state, id));
  const [side] = sides.sort((one, other) => other.size - one.size);
  const others = all.filter((id) => !side?.has(id));
  return others.length > 0 ? [`cut ${node}<->${others.join(",")}`] : [];
}

/** The nodes that are connected to a node: in either direction, and also by way of others. */
function sideOf({ world, outline }: ClusterState, node: number): Set<number> {
  const isOpen = (from: number, to: number): boolean => !world.isCut(BigInt(from), BigInt(to));
  const side = new Set([node]);
  for (const member of side) {
    for (const other of outline.keys()) if (isOpen(member, other) || isOpen(other, member)) side.add(other);
  }
  return side;
}
