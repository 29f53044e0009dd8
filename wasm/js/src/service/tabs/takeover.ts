// The node runs with the options of its host. A tab that starts later takes the node over: at once if its options
// are known to differ, and otherwise to apply its first write. Rivals take it for each write, whenever they started.
import type { Condition } from "../members/status.js";
import type { NamedOptions } from "../runtime/options.js";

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
  /** As a host, the tab stores a write without applying it. Every tab stops a page that lacks this field: see `isIncomplete`. */
  readonly holdsWrites: true;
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
  return {
    startedAt: Date.now(),
    page,
    applyId,
    applySource,
    rejectOnError,
    label,
    ticket,
    address,
    holdsWrites: true,
  };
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

/**
 * Returns whether a guest must run the node itself to apply its writes. An earlier page can have older code even if its
 * `apply` has the same source, and would store the wrong result.
 */
export function mustHostWrites(own: OptionsSummary, host: OptionsSummary): boolean {
  if (own.startedAt <= host.startedAt || own.applyId === host.applyId) return false;
  if (host.address === undefined) return true;
  // A takeover must not cut a member off from its cluster.
  return own.address !== "" && own.address === host.address && own.ticket === host.ticket && own.label === host.label;
}

/**
 * Returns whether two pages without a transport are known to have different code. Their start times do not tell which
 * code is newer: a cache can serve an old page at any time. Within one page they do, as after a hot reload.
 */
export function areRivals(own: OptionsSummary, other: OptionsSummary): boolean {
  const hasTransport = own.address !== undefined || other.address !== undefined;
  return !hasTransport && own.page !== other.page && own.applySource !== other.applySource;
}

/** Returns the summary of a tab that meets its first host. A start in the future shows that the clock was set back. */
export function orderAfter(own: OptionsSummary, host: OptionsSummary): OptionsSummary {
  return host.startedAt > Date.now() ? { ...own, startedAt: host.startedAt + 1 } : own;
}

export function hasOtherApply(own: OptionsSummary, host: OptionsSummary): boolean {
  return own.page === host.page ? own.applyId !== host.applyId : own.applySource !== host.applySource;
}
