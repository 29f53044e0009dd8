//! How a node that has a peer list and no node ID becomes a voter. [`raftbare_service::bootstrap`] explains why this is safe.
//!
//! 1. Without a store, it is an [`EmptyNode`](empty_node::EmptyNode). It chooses a store ID, and waits until a membership
//!    binds a node ID to that store ID. Only then does it create its store.
//! 2. With a store, it runs, and asks the leader to make it a voter.
//!
//! In both phases, it surveys its peers again and again, and [`rule`] derives the next step from their responses alone. So a
//! restart at any point needs no special handling.

pub(crate) mod empty_node;
pub(crate) mod rule;
pub(crate) mod waiting;
