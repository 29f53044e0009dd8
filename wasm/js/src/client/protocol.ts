// The messages between a client and a node, and the limits on which both rely.

/**
 * A request, as `core/server/src/protocol/json.rs` reads it. In `write`, `number` is the sequence number, and
 * `openFrom` is the first unacknowledged sequence number.
 */
export type ClientRequest =
  | {
      readonly write: {
        readonly session: number;
        readonly number: number;
        readonly openFrom: number;
        readonly command: unknown;
      };
    }
  | { readonly read: { readonly known: number } }
  | { readonly watch: { readonly known: number } }
  | { readonly query: { readonly when: ReadMode; readonly query: unknown } }
  | { readonly end: { readonly session: number; readonly openFrom: number } };

/**
 * Which state a query sees: linearizable (`fresh`), stale (`old`), or the first state whose result has a digest other
 * than `changed`.
 */
export type ReadMode = "fresh" | "old" | { readonly changed: number };

/** The result of a query. */
export interface QueryResult {
  readonly digest: number;
  readonly value: unknown;
}

/**
 * A response. `failed` means that the client should try another node, unless the session of a write is unknown.
 * `isLocal` means that the error depends on this node's state or version, so another node may have accepted the
 * same command. Servers in Rust say that with `isFinal: false`. `isRejection` means that `apply` has thrown a
 * `Rejection` at the committed command.
 */
export type ClientResponse =
  | { readonly written: unknown }
  | { readonly known: null }
  | { readonly state: { readonly index: number; readonly value: unknown } }
  | { readonly found: QueryResult }
  | { readonly invalid: string; readonly isLocal?: true; readonly isFinal?: false; readonly isRejection?: true }
  | { readonly failed: null | "unknownSession" | { readonly excluded: string } };

/** A request that changes nothing, and to which any node responds immediately. */
export const PING: ClientRequest = { end: { session: 0, openFrom: 0 } };

/** How a server in Rust begins the `invalid` response to a command whose answer it cannot send. */
export const APPLIED = "the command was applied, but ";

/** The most requests of a connection that a node handles concurrently. Further requests are queued. */
export const MAX_IN_FLIGHT = 64;
