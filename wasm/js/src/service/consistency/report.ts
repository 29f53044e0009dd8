// Results that are known, and that their callers may not learn yet.
import type { ServiceError } from "../base/error.js";

/** How a difference from the leader's state has ended. */
export interface Revision {
  /** Whether the node has the leader's state now. */
  readonly isHealed: boolean;
  /** Defined if the writes that have waited must not count as successful. */
  readonly doubt: ServiceError | undefined;
}

/** The result of a call, which its caller does not know yet. */
export interface Report {
  deliver(): void;
  /** Called instead if the node stops first. */
  reject(error: ServiceError): void;
  /** Called instead if the result stems from a state that has differed from the leader's. */
  revise(revision: Revision): void;
}
