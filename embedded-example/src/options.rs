//! [`OPTIONS`]: the limits of a replica on a board. Imports only `link`.

use raftbare::NodeId;
use raftbare::replica::ReplicaOptions;

use crate::link::MAX_PAYLOAD;

/// Maximum number of nodes in an initial cluster.
pub const MAX_VOTERS: usize = 7;

/// Limits of a replica whose envelopes fit into frames, and whose log fits into the memory of a microcontroller.
/// Storage is asynchronous: a leader's heartbeats do not wait for a flash erase.
pub const OPTIONS: ReplicaOptions = {
    let mut options = ReplicaOptions::small();
    options.node.asynchronous_storage = true;
    // Each snapshot wears the flash, so compaction waits until the log only has space for the commands in flight.
    options.snapshot_after = options.max_log - options.max_uncommitted;
    options
};

const _: () = assert!(OPTIONS.limits.bytes <= MAX_PAYLOAD && OPTIONS.limits.members > MAX_VOTERS);

/// With less free heap than this number of bytes, no new request is accepted.
pub(crate) const HEAP_RESERVE: usize = 8192;

/// Returns the link address of a node, or the invalid address 0 if its ID exceeds a byte.
pub(crate) fn address(id: NodeId) -> u8 {
    u8::try_from(id.get()).unwrap_or(0)
}
