//! [`Payload`]: the data that one server sends to another.

use alloc::vec::Vec;

use raftbare::Message;

use crate::disk::Snapshot;

/// The content of a packet between servers.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Payload {
    /// A message with the commands of its entries, in order.
    Raft(Message, Vec<u64>),
    /// A snapshot.
    Snapshot(Snapshot),
}
