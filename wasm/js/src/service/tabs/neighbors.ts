import type { NamedOptions } from "../runtime/options.js";
import { describesDefect } from "../machine/snapshot-defect.js";
import {
  type OptionsSummary,
  areRivals,
  hasOtherApply,
  mustHostWrites,
  orderAfter,
  summarize,
  supersedes,
} from "./takeover.js";
import type { MemberStatus } from "../members/status.js";

const SEPARATE_BUNDLES =
  "If a page and a worker bundle the same code separately, only the text differs: start the service in one of them.";

/** The other tabs of a service, and how their options compare with those of this tab. */
export class Neighbors<State, Command> {
  readonly #name: string;
  readonly #status: () => MemberStatus | undefined;
  #own: OptionsSummary;
  /** The tabs that have sent their options, and have not left. A tab that has crashed stays. */
  readonly #open = new Map<string, OptionsSummary>();
  /** The tabs whose options this tab has replaced. It does so only once, or a slow tab would never keep the node. */
  readonly #superseded = new Set<string>();
  #hasWarnedOfRival = false;

  constructor(options: NamedOptions<State, Command>, status: () => MemberStatus | undefined) {
    this.#name = options.name;
    this.#status = status;
    this.#own = summarize(options);
  }

  get own(): OptionsSummary {
    return this.#own;
  }

  get isEmpty(): boolean {
    return this.#open.size === 0;
  }

  has(tab: string): boolean {
    return this.#open.has(tab);
  }

  add(tab: string, options: OptionsSummary): void {
    this.#open.set(tab, options);
    if (this.#hasWarnedOfRival || !this.isRival(options)) return;
    this.#hasWarnedOfRival = true;
    console.warn(
      `raftbare: another tab or worker runs "${this.#name}" with the same \`version\` and another \`apply\`, judged ` +
        "by its source text, so the two take turns to apply their own writes. If you have changed the code, reload the " +
        `older tab, and raise \`version\` whenever you deploy a change. ${SEPARATE_BUNDLES}`,
    );
  }

  /** Returns whether this tab and another tab take turns with the node. */
  isRival(other: OptionsSummary): boolean {
    const status = this.#status();
    // A member without its transport may be unable to commit, so its tabs would take turns forever.
    const hasPeers = (status?.peers.length ?? 0) > 1;
    // Without a stored state, each turn would replay the other tab's commands with this tab's code.
    const keepsLog = status?.problems.some(describesDefect) === true;
    return !hasPeers && !keepsLog && areRivals(this.#own, other);
  }

  remove(tab: string): void {
    this.#open.delete(tab);
  }

  onFirstHost(host: OptionsSummary): void {
    this.#own = orderAfter(this.#own, host);
  }

  /** Returns whether a tab takes the node from this tab to apply a write that it has sent. */
  hostsOwnWrites(tab: string): boolean {
    const guest = this.#open.get(tab);
    return guest !== undefined && (this.isRival(guest) || mustHostWrites(guest, this.#own));
  }

  /** Returns whether this tab takes the node from a host when it writes. */
  takesOverAtWrite(host: OptionsSummary): boolean {
    return this.isRival(host) || mustHostWrites(this.#own, host);
  }

  /** Returns whether this tab must take the node at once, because its options replace those of the host. */
  supersede(tab: string, host: OptionsSummary): boolean {
    const own = this.#own;
    if (this.#superseded.has(tab) || !supersedes(own, host, this.#status()?.condition)) return false;
    if (own.address !== undefined && hasOtherApply(own, host)) {
      console.warn(
        `raftbare: "${this.#name}" has another \`apply\` with the same \`version\`, which now replays the log. ` +
          "If you have changed the code, its state can differ from that of other machines: raise `version`, and " +
          `keep the old behaviour while \`context.version\` is lower. ${SEPARATE_BUNDLES}`,
      );
    }
    this.#superseded.add(tab);
    return true;
  }
}
