import { BROADCAST } from "../base/transport.js";
import { type NodeView, comparePositions } from "../engine/view.js";
import { type ClusterIdentity, type Origin, randomId } from "./cluster-identity.js";
import type { Envelope, MemberLink, Sender } from "./link.js";
import type { Joining } from "../runtime/member-options.js";

/** What discovery needs to know about a node. */
export interface NodeState {
  readonly view: NodeView;
  readonly leader: number | undefined;
  readonly identity: ClusterIdentity;
  readonly label: string | undefined;
}

/** The interval at which a node without a leader broadcasts `here`. */
const PROBE_MS = 400;
/** How long a control message affects the status. */
const MESSAGE_TTL_MS = 3_500;
/** An election takes less time than this. */
const LEADERLESS_MS = 2_500;

/** Finds a leader that admits this node, and detects other clusters. */
export class Discovery {
  readonly #link: MemberLink;
  readonly #options: Joining;
  /** The node ID for joining with an empty log. The current ID cannot be reused: the node would forget its votes. */
  readonly #nextId = randomId();
  #leaderSeenMs = performance.now();
  #nextProbeMs = 0;
  #joinRequestMs = -Infinity;
  #otherClusterSeenMs = -Infinity;
  #refusal = { atMs: -Infinity, isFull: false };
  /** A cluster that was recovered from this node's cluster. */
  #successor: { readonly cluster: number; readonly origin: Origin } | undefined;
  #wantsOtherCluster = false;

  constructor(link: MemberLink, options: Joining) {
    this.#link = link;
    this.#options = options;
  }

  /** Whether there has been no leader for longer than an election takes. */
  get isLeaderless(): boolean {
    return performance.now() - this.#leaderSeenMs >= LEADERLESS_MS;
  }

  /** Whether this node has recently sent a join request. */
  get isJoining(): boolean {
    return performance.now() - this.#joinRequestMs < MESSAGE_TTL_MS;
  }

  get seesOtherCluster(): boolean {
    return performance.now() - this.#otherClusterSeenMs < MESSAGE_TTL_MS;
  }

  get refusal(): { readonly isFull: boolean } | undefined {
    return performance.now() - this.#refusal.atMs < MESSAGE_TTL_MS ? this.#refusal : undefined;
  }

  /** Sets whether the user wants this node to leave its cluster for another cluster. */
  setWantsOtherCluster(wants: boolean): void {
    this.#wantsOtherCluster = wants;
    this.#refusal = { atMs: -Infinity, isFull: false };
  }

  step({ leader, view }: NodeState): void {
    const nowMs = performance.now();
    if (leader !== undefined) this.#leaderSeenMs = nowMs;
    // A sealed node stays silent, so that the leader counts it as away, and gives its vote to another member.
    if (leader !== undefined || view.isSealed || nowMs < this.#nextProbeMs) return;
    this.#nextProbeMs = nowMs + PROBE_MS;
    this.#link.sendControl(BROADCAST, { type: "here" });
  }

  /**
   * Handles a control message. Returns whether it admits this node to a cluster in which it must start with an empty
   * log.
   */
  handle({ to, from, message }: Envelope, state: NodeState): boolean {
    const { cluster } = state.identity;
    if (cluster !== 0 && from.cluster !== 0 && from.cluster !== cluster) this.#otherClusterSeenMs = performance.now();
    if (from.cluster === 0) return false;
    if (message.type === "lead") this.#onAnnouncement(from, message.origin, state);
    if (message.type === "refuse" && (to === this.#nextId || (to === state.view.id && from.cluster === cluster))) {
      this.#refusal = { atMs: performance.now(), isFull: message.isFull };
    }
    return message.type === "welcome" && to === this.#nextId && this.#mayDiscardLogFor(from.cluster, state);
  }

  #onAnnouncement(leader: Sender, origin: Origin | undefined, state: NodeState): void {
    const { view, identity } = state;
    const { label, ticket } = this.#options;
    if (origin?.cluster === identity.cluster) this.#successor = { cluster: leader.cluster, origin };
    const own = identity.people.find(({ id }) => id === view.id);
    const isListed = state.leader !== undefined && own !== undefined && own.label === label;
    const isFreshJoin = this.#mayDiscardLogFor(leader.cluster, state);
    const canReturn = leader.cluster === identity.cluster && leader.id !== view.id && !isListed && !view.isSealed;
    if (!isFreshJoin && !canReturn) return;
    this.#joinRequestMs = performance.now();
    this.#link.sendControl(
      leader.id,
      { type: "ask", label, ticket },
      isFreshJoin ? { id: this.#nextId, cluster: 0 } : undefined,
    );
  }

  /** A node discards its log only if no data is lost that way, or if the user has asked for it. */
  #mayDiscardLogFor(other: number, { view, identity: { cluster } }: NodeState): boolean {
    if (view.isSealed) return this.#wantsOtherCluster;
    if (other === cluster) return view.hasLostData;
    const losesNothing =
      view.members.length === 0 ||
      (other === this.#successor?.cluster && comparePositions(view.last, this.#successor.origin) <= 0);
    return cluster === 0 || this.#wantsOtherCluster || (this.isLeaderless && losesNothing);
  }
}
