import { type NodeOptions, rawOptions } from "../../options.js";

/** The names of the switches in scripts. */
const SWITCHES = {
  neverLeads: "never-leads",
  refusesLostTail: "refuses-lost-tail",
  asynchronousStorage: "asynchronous",
  events: "events",
} as const;
const NAMES = Object.keys(SWITCHES) as (keyof typeof SWITCHES)[];

/** The line that gives these options to a node, or to all: `options 2 stable 8 never-leads`. */
export function optionsLine(node: number | "*", options: NodeOptions): string {
  const [silentTimeouts, , transferTimeouts, campaignDelay] = rawOptions(options);
  const words = silentTimeouts > 0 ? [`stable ${silentTimeouts}`] : [];
  if (options.transferTimeouts !== undefined) words.push(`transfer-timeouts ${transferTimeouts}`);
  if (campaignDelay > 0) words.push(`campaign-delay ${campaignDelay}`);
  words.push(...NAMES.filter((name) => options[name] === true).map((name) => SWITCHES[name]));
  return `options ${node} ${words.join(" ") || "default"}`;
}

/** Returns the options of all nodes after an `options` line was played. */
export function updateOptions(
  known: ReadonlyMap<number, NodeOptions>,
  line: string,
  all: Iterable<number>,
): ReadonlyMap<number, NodeOptions> {
  const [, ids = "", ...words] = line.split(" ");
  const numberAfter = (word: string): number | undefined => {
    const at = words.indexOf(word);
    return at < 0 ? undefined : Number(words[at + 1]);
  };
  const [silentTimeouts, transferTimeouts] = [numberAfter("stable"), numberAfter("transfer-timeouts")];
  const campaignDelay = numberAfter("campaign-delay");
  const options: NodeOptions = {
    ...(silentTimeouts !== undefined && { stableLeadership: { silentTimeouts } }),
    ...(transferTimeouts !== undefined && { transferTimeouts }),
    ...(campaignDelay !== undefined && { campaignDelay }),
    ...Object.fromEntries(NAMES.filter((name) => words.includes(SWITCHES[name])).map((name) => [name, true])),
  };
  const targets = ids === "*" ? [...all] : ids.split(",").map(Number);
  return new Map([...known, ...targets.map((id) => [id, options] as const)]);
}
