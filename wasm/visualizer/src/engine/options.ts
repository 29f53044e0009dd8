import type { NodeOptions } from "raftbare/simulator";

/** The options that are on or off. */
export type Switch = "neverLeads" | "refusesLostTail" | "asynchronousStorage" | "events";
const SWITCHES: readonly Switch[] = ["neverLeads", "refusesLostTail", "asynchronousStorage", "events"];

/** Returns the options that all given nodes have in common. */
export function commonOptions(all: readonly NodeOptions[]): NodeOptions {
  const on = SWITCHES.filter((name) => all.every((one) => one[name])).map((name) => [name, true]);
  const [first, ...others] = new Set(all.map(({ stableLeadership }) => stableLeadership?.silentTimeouts));
  const silentTimeouts = others.length === 0 ? first : undefined;
  return { ...Object.fromEntries(on), ...(silentTimeouts !== undefined && { stableLeadership: { silentTimeouts } }) };
}
