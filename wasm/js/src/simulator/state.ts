import type { Actions } from "../actions.js";
import type { ClusterConfig } from "../config.js";
import type { Log } from "../log.js";
import type { Message } from "../message.js";
import type { LogEntries } from "../entries.js";
import type { LogPosition } from "../position.js";
import type { Role } from "../status.js";

/** A violated guarantee. */
export interface Violation {
  /** The name of the property; where the paper has one, the paper's: `"Election Safety"`. */
  readonly property: string;
  /** Description of the violation. */
  readonly detail: string;
}

/** A node of a simulated server. */
export interface NodeState {
  readonly role: Role;
  /** Whether the node is a candidate in the pre-vote phase. */
  readonly isPreCandidate: boolean;
  readonly currentTerm: bigint;
  readonly votedFor: bigint | undefined;
  readonly leaderId: bigint | undefined;
  readonly commitIndex: bigint;
  /**
   * The index up to which the node knows its log to be durable. Without asynchronous storage, this is the last index.
   */
  readonly durableIndex: bigint;
  /** The target of this leader's current leadership transfer. */
  readonly transferTarget: bigint | undefined;
  readonly log: Log;
  /** Its pending actions. */
  readonly actions: Actions;
  /** The match index of each member, according to this leader. Empty if it is not the leader. */
  readonly matchIndexes: ReadonlyMap<bigint, bigint>;
  /**
   * Followers that this leader has excluded with the option `refusesLostTail`, because they have lost acknowledged
   * entries.
   */
  readonly lostTails: readonly bigint[];
}

/** A write that is in progress. */
export type Write =
  | { readonly type: "hardState"; readonly currentTerm: bigint; readonly votedFor: bigint | undefined }
  | { readonly type: "entries"; readonly entries: LogEntries }
  | { readonly type: "snapshot"; readonly position: LogPosition; readonly config: ClusterConfig };

/** Everything that a witness stores. */
export interface WitnessRecord {
  readonly currentTerm: bigint;
  readonly votedFor: bigint | undefined;
  /** The newest position that it has acknowledged. */
  readonly lastPosition: LogPosition;
  /**
   * Present while the witness lets this leader go on alone in the term of `lastPosition`. Each reply then counts for
   * the entries that the leader had stored at the call. The witness votes only for that leader or for a log with a later term.
   */
  readonly alone?: bigint;
}

/** A simulated server, or a witness. */
export interface ServerState {
  readonly id: bigint;
  /** Present on a witness. Its log has no entries, and `lastPosition` is the one position that it stores. */
  readonly isWitness?: true;
  /** Present on a witness that has let this leader go on alone: see {@link WitnessRecord.alone}. */
  readonly alone?: bigint;
  /** Its node; `undefined` while it is down. */
  readonly node: NodeState | undefined;
  /** The stored data, which the server would find after a crash. */
  readonly disk: { readonly currentTerm: bigint; readonly votedFor: bigint | undefined; readonly log: Log };
  /** Writes in progress, in order. A crash can lose them. Empty without asynchronous storage. */
  readonly writes: readonly Write[];
  /** The last applied index. */
  readonly applied: bigint;
  /** A hash of all commands that it has applied. */
  readonly digest: bigint;
}

/** The content of a message between servers. */
export type Payload =
  | { readonly type: "message"; readonly message: Message }
  | { readonly type: "snapshot"; readonly position: LogPosition; readonly config: ClusterConfig };

/** A message or snapshot in flight in a {@link ScriptWorld}. */
export interface Flying {
  /** Its number among all messages of this cluster, from 1n. A copy has its own number. */
  readonly number: bigint;
  readonly from: bigint;
  readonly to: bigint;
  /** The message in the notation: `2 < 1 t1 #1 RequestVoteCall last 0/1`. */
  readonly text: string;
  readonly payload: Payload;
}
