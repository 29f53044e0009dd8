import { EVERYBODY } from "../transport.js";
import { type View, compare } from "../view.js";
import { type Belonging, type Origin, draw } from "./cluster-identity.js";
import type { Letter, Link, Sender } from "./link.js";
import type { Joining } from "./options.js";

/** A node, as far as its search is concerned. */
export interface Situation {
  readonly view: View;
  readonly leader: number | undefined;
  readonly belonging: Belonging;
  readonly label: string | undefined;
}

const CALL_MS = 400;
/** A note counts for this time. */
const FRESH_MS = 3_500;
/** After this time without a leader, it is not just an election. */
const PATIENCE_MS = 2_500;

/** How a node finds a leader that takes it, and notices other clusters. */
export class Seeking {
  readonly #link: Link;
  readonly #options: Joining;
  /** The number under which this node asks to begin anew. It has voted under its present one, and would forget that. */
  readonly #nextId = draw();
  #ledMs = performance.now();
  #callMs = 0;
  #offerMs = -Infinity;
  #otherMs = -Infinity;
  #refusal = { atMs: -Infinity, isFull: false };
  /** A cluster that continues that of this node. */
  #heir: { readonly cluster: number; readonly origin: Origin } | undefined;
  #wantsOther = false;

  constructor(link: Link, options: Joining) {
    this.#link = link;
    this.#options = options;
  }

  /** There has been no leader for longer than an election takes. */
  get isStranded(): boolean {
    return performance.now() - this.#ledMs >= PATIENCE_MS;
  }

  /** This node has lately asked a leader to take it. */
  get isAsking(): boolean {
    return performance.now() - this.#offerMs < FRESH_MS;
  }

  get seesOther(): boolean {
    return performance.now() - this.#otherMs < FRESH_MS;
  }

  get refusal(): { readonly isFull: boolean } | undefined {
    return performance.now() - this.#refusal.atMs < FRESH_MS ? this.#refusal : undefined;
  }

  /** Notes whether a person wants this node to give up its cluster for another one. */
  wantOther(wants: boolean): void {
    this.#wantsOther = wants;
    this.#refusal = { atMs: -Infinity, isFull: false };
  }

  step({ leader }: Situation): void {
    const nowMs = performance.now();
    if (leader !== undefined) this.#ledMs = nowMs;
    if (leader !== undefined || nowMs < this.#callMs) return;
    this.#callMs = nowMs + CALL_MS;
    this.#link.tell(EVERYBODY, { type: "here" });
  }

  /** Takes a note. Returns whether it is the welcome of a cluster in which this node must begin anew. */
  take({ to, from, note }: Letter, situation: Situation): boolean {
    const { cluster } = situation.belonging;
    if (cluster !== 0 && from.cluster !== 0 && from.cluster !== cluster) this.#otherMs = performance.now();
    if (from.cluster === 0) return false;
    if (note.type === "lead") this.#answer(from, note.origin, situation);
    if (note.type === "refuse" && (to === this.#nextId || (to === situation.view.id && from.cluster === cluster))) {
      this.#refusal = { atMs: performance.now(), isFull: note.isFull };
    }
    return note.type === "welcome" && to === this.#nextId && this.#mayLeaveFor(from.cluster, situation);
  }

  #answer(leader: Sender, origin: Origin | undefined, situation: Situation): void {
    const { view, belonging } = situation;
    const { label, ticket } = this.#options;
    if (origin?.cluster === belonging.cluster) this.#heir = { cluster: leader.cluster, origin };
    const own = belonging.people.find(({ id }) => id === view.id);
    const isListed = situation.leader !== undefined && own !== undefined && own.label === label;
    const isAnew = this.#mayLeaveFor(leader.cluster, situation);
    if (!isAnew && (leader.cluster !== belonging.cluster || leader.id === view.id || isListed)) return;
    this.#offerMs = performance.now();
    this.#link.tell(leader.id, { type: "ask", label, ticket }, isAnew ? { id: this.#nextId, cluster: 0 } : undefined);
  }

  /** A node gives up its log only if that loses nothing, or if a person wants it. */
  #mayLeaveFor(other: number, { view, belonging: { cluster } }: Situation): boolean {
    if (other === cluster) return view.hasLostData;
    const hasAll =
      view.seats.length === 0 || (other === this.#heir?.cluster && compare(view.last, this.#heir.origin) <= 0);
    return cluster === 0 || this.#wantsOther || (this.isStranded && hasAll);
  }
}
