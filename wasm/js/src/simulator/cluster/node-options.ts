import { type NodeOptions, rawOptions } from "../../options.js";
import type { ClusterState } from "./state.js";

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

/**
 * The lines that must precede a node's switch to asynchronous storage. The node relies on its pending actions being
 * executed in order, whereas an asynchronous disk would let a message overtake a write.
 */
export function finishWritesLines({ world, outline, witnesses }: ClusterState, id: number): string[] {
  if (outline.get(id)?.isAsynchronous !== false || witnesses.has(id)) return [];
  const { saveCurrentTerm, saveVotedFor, appendLogEntries } = world.server(BigInt(id))!.node!.actions;
  return saveCurrentTerm || saveVotedFor || appendLogEntries !== undefined ? [`take ${id}`] : [];
}

/** Updates the known options after an `options` line was played. */
export function updateOptions(state: ClusterState, line: string): void {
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
  const servers = [...state.outline.keys()].filter((id) => !state.witnesses.has(id));
  const targets = ids === "*" ? servers : ids.split(",").map(Number);
  state.options = new Map([...state.options, ...targets.map((id) => [id, options] as const)]);
  if (ids === "*") state.commonOptions = options;
}
