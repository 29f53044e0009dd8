import type { NodeOptions } from "raftbare/simulator";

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
