import { boolean, count, object } from "./check.js";
import { warnOfUnknown } from "./warn.js";
import { NodeSwitch } from "./wasm/codes.js";

/**
 * Optional extensions to the basic algorithm. All are off by default. See {@link RaftNode.setOptions}.
 *
 * ```ts
 * node.setOptions({ stableLeadership: { silentTimeouts: 8 }, events: true });
 * ```
 */
export interface NodeOptions {
  /**
   * Pre-vote, leader stickiness and check-quorum together (thesis §9.6, §4.2.3, §6.2). A flapping node cannot force
   * elections, and a leader steps down after `silentTimeouts` heartbeat intervals (2 to 255) without contact to a
   * majority.
   */
  readonly stableLeadership?: { readonly silentTimeouts: number } | undefined;
  /**
   * Number of election timeouts that this node sits out before it campaigns, counted since it last knew a leader: 0 to
   * 255, by default 0. With stable leadership, it sits them out again when a majority returns after an outage.
   *
   * With a delay of 3 or more, a slow or distant node usually leads only if no other node can. As an election priority,
   * a shorter delay goes first: leave gaps of 2 or more, because timeouts are random. A leader stays until it fails or
   * transfers its leadership. There is no delay for votes, for the only voter, for the target of a transfer, or in
   * {@link RaftNode.createCluster}.
   */
  readonly campaignDelay?: number | undefined;
  /**
   * This node votes and stores entries, but does not start elections, except as the only voter and in
   * {@link RaftNode.createCluster}. Prefer {@link campaignDelay}.
   *
   * **The cluster can stay without a leader, even with all nodes up.** One power cut can leave this node with the longest
   * log, and it then refuses its vote to all others (§5.4.1). If they need that vote, nobody is elected until you turn
   * this option off. No data is lost.
   */
  readonly neverLeads?: boolean | undefined;
  /** Number of heartbeat intervals after which a leader abandons a transfer: 1 to 255, by default 8. */
  readonly transferTimeouts?: number | undefined;
  /**
   * As leader, this node excludes a follower that has lost acknowledged entries. Remove that follower: it may return only
   * under a new node ID. A leader does not detect a loss from before its election. It also sends one more probe, so that
   * a follower with a shorter log can report `leaderLacksCommits`.
   */
  readonly refusesLostTail?: boolean | undefined;
  /**
   * The node keeps working while you store data asynchronously. Report each write with {@link
   * RaftNode.handleLogPersisted} or {@link RaftNode.handleHardStatePersisted}. Once on, this option stays on until the
   * node restarts.
   */
  readonly asynchronousStorage?: boolean | undefined;
  /** Queues events for {@link RaftNode.nextEvent}. */
  readonly events?: boolean | undefined;
}

const SWITCHES: readonly (keyof NodeOptions)[] = NodeSwitch;

/** The options as the module takes them. `silentTimeouts` is 0 if off, and `switches` has a bit for each switch. */
type RawOptions = [silentTimeouts: number, switches: number, transferTimeouts: number, campaignDelay: number];

/** Validates the options, and encodes them for the module. */
export function rawOptions(options: NodeOptions): RawOptions {
  const given = object(options, "options");
  warnOfUnknown("a node", given, ["stableLeadership", "transferTimeouts", "campaignDelay", ...SWITCHES]);
  const { stableLeadership: stable, transferTimeouts = 8, campaignDelay = 0 } = given;
  const silent = stable === undefined ? 0 : object(stable, "options.stableLeadership").silentTimeouts;
  const silentTimeouts = count(silent, "options.stableLeadership.silentTimeouts", 255);
  if (stable !== undefined && silentTimeouts < 2) {
    throw new RangeError(`options.stableLeadership.silentTimeouts must be from 2 to 255, got ${silentTimeouts}`);
  }
  const isOn = (name: string) => given[name] !== undefined && boolean(given[name], `options.${name}`);
  const switches = SWITCHES.reduce((bits, name, at) => bits | (isOn(name) ? 1 << at : 0), 0);
  return [
    silentTimeouts,
    switches,
    count(transferTimeouts, "options.transferTimeouts", 255),
    count(campaignDelay, "options.campaignDelay", 255),
  ];
}

/** The reverse of {@link rawOptions}. Options that are off are left out. */
export function readOptions([silentTimeouts, switches, transferTimeouts, campaignDelay]: RawOptions): NodeOptions {
  const on = SWITCHES.filter((_, at) => (switches & (1 << at)) !== 0).map((name) => [name, true]);
  const stable = silentTimeouts > 0 ? { stableLeadership: { silentTimeouts } } : {};
  return { ...stable, ...Object.fromEntries(on), transferTimeouts, ...(campaignDelay > 0 && { campaignDelay }) };
}
