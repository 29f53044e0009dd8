// The node runs with the options of its host. A tab that starts later with other options takes the node over.
import type { Condition } from "../members/status.js";
import type { NamedOptions } from "../options.js";

/** The options of a service, as far as tabs can compare them. */
export interface OptionsSummary {
  readonly startedAt: number;
  readonly page: number;
  /** Tells functions of one page apart. A hot reload can change what `apply` calls, and leave its source as it is. */
  readonly applyId: number;
  readonly applySource: string;
  readonly rejectOnError: boolean | number | undefined;
  readonly label: string | undefined;
  readonly ticket: string | undefined;
  /** The address of the transport: empty if it is unknown, and `undefined` without a transport. */
  readonly address: string | undefined;
}

let page: number | undefined;
const applyIds = new WeakMap<object, number>();

export function summarize<State, Command>(options: NamedOptions<State, Command>): OptionsSummary {
  const { machine, label, ticket, transport } = options;
  const applyId = applyIds.get(machine.apply) ?? Math.random();
  applyIds.set(machine.apply, applyId);
  page ??= Math.random();
  const address = transport && String(transport.address ?? "");
  const [applySource, { rejectOnError }] = [String(machine.apply), machine];
  return { startedAt: Date.now(), page, applyId, applySource, rejectOnError, label, ticket, address };
}

/** Returns whether a guest's options should replace those of its host, whose node is in this condition. */
export function supersedes(own: OptionsSummary, host: OptionsSummary, condition: Condition | undefined): boolean {
  if (own.startedAt <= host.startedAt) return false;
  if ((own.address === undefined) !== (host.address === undefined)) return host.address === undefined;
  const isNew = (key: keyof OptionsSummary): boolean => own[key] !== undefined && own[key] !== host[key];
  // Credentials that work stay in use: the later tab can come from an old link.
  if (condition === "refused" && isNew("ticket")) return true;
  if (condition === "offline" && isNew("address")) return true;
  return isNew("label") || isNew("rejectOnError") || hasOtherApply(own, host);
}

export function hasOtherApply(own: OptionsSummary, host: OptionsSummary): boolean {
  return own.page === host.page ? own.applyId !== host.applyId : own.applySource !== host.applySource;
}
