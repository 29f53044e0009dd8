import type { NodeOptions } from "raftbare/simulator";
import type { Run } from "./run.js";
import type { VisibleMoment } from "./timeline.js";

/** The options that are on or off. */
export type Switch = "neverLeads" | "refusesLostTail" | "asynchronousStorage" | "events";
const SWITCHES: readonly Switch[] = ["neverLeads", "refusesLostTail", "asynchronousStorage", "events"];

/** Returns the options that all given nodes have in common. */
export function commonOptions(all: readonly NodeOptions[]): NodeOptions {
  const enabled = SWITCHES.filter((name) => all.every((options) => options[name])).map((name) => [name, true]);
  const silentTimeouts = common(all.map(({ stableLeadership }) => stableLeadership?.silentTimeouts));
  const campaignDelay = common(all.map((options) => options.campaignDelay));
  return {
    ...Object.fromEntries(enabled),
    ...(silentTimeouts !== undefined && { stableLeadership: { silentTimeouts } }),
    ...(campaignDelay !== undefined && { campaignDelay }),
  };
}

/** Returns the value if all are equal. */
function common(values: readonly (number | undefined)[]): number | undefined {
  return new Set(values).size === 1 ? values[0] : undefined;
}

/** The nodes that have options: all but the witnesses. */
export function serverIds({ outline, witnesses }: VisibleMoment): number[] {
  return [...outline.keys()].filter((id) => !witnesses.has(id));
}

export function optionsOf({ options }: VisibleMoment, id: number): NodeOptions {
  return options.get(id) ?? {};
}

/** Why {@link changeOptions} must not make this change now, if that is so. */
export function optionsRefusal(moment: VisibleMoment, ids: readonly number[], change: NodeOptions): string | undefined {
  if (!change.asynchronousStorage) return undefined;
  // `setNodeOptions` would finish the pending writes even on a frozen disk.
  const frozen = ids.find((id) => moment.outline.get(id)?.isAsynchronous === false && moment.stuck.has(id));
  if (frozen === undefined) return undefined;
  return `Node ${frozen} must finish its writes before its storage becomes asynchronous, but its disk is frozen. First press “Thaw the disk” under “Node”.`;
}

/** Changes the given options of these nodes. Each node keeps its other options. */
export function changeOptions(run: Run, ids: readonly number[], change: NodeOptions): void {
  const { moment, cluster } = run;
  const merged = ids.map((id) => ({ ...optionsOf(moment, id), ...change }));
  const areAlike = new Set(merged.map((options) => JSON.stringify(options))).size === 1;
  if (areAlike && ids.length === serverIds(moment).length) cluster.setNodeOptions(merged[0]!);
  else for (const [at, id] of ids.entries()) cluster.setNodeOptions(merged[at]!, id);
}

/** Starts a node with the options and the planted bug that the page shows for all nodes. */
export function addNode(run: Run, id: number): void {
  const { moment, cluster } = run;
  const shared = commonOptions(serverIds(moment).map((other) => optionsOf(moment, other)));
  cluster.start(id);
  // The node has the options that were last set for all nodes at once. The visitor can also have set them one by one.
  const inherited = commonOptions([optionsOf(run.moment, id)]);
  if (JSON.stringify(inherited) !== JSON.stringify(shared)) cluster.setNodeOptions(shared, id);
  if (moment.flaw !== undefined) run.act([`flaw ${id} ${moment.flaw}`]);
}
