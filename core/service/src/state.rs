//! The replicated state: everything that the log determines, and that is therefore equal on all nodes at a given index.
//!
//! | Module | Job |
//! |---|---|
//! | `entry` | the payloads of log entries |
//! | `sessions` | deduplication, so that a retried write is applied once |
//! | `membership` | the address, store ID and state of each node |
//! | `metadata` | the sessions, the membership, the cluster time and the finalized version; applies entries |
//! | `replicated` | the user's state machine together with its metadata, and the snapshot format |
//! | `stored_membership` | the membership of a node that has not applied its log |
//! | `clock` | a node's estimate of the cluster time between two entries |
//!
//! May import `codec`, `driver` and the state machine traits.

pub(crate) mod clock;
pub(crate) mod entry;
pub(crate) mod membership;
pub(crate) mod metadata;
pub(crate) mod replicated;
pub(crate) mod sessions;
pub(crate) mod stored_membership;
