//! [`OPTIONS`]: the limits of a replica on a board. Imports only `link`.
//!
//! Snapshots wear the flash, so a node compacts its log late: after 80 of at most 96 entries, or after 48 in a service with
//! less than 32 KiB of free heap.
//!
//! A node rejects proposals while its log is full, or while less than 8 KiB of the heap are free (4 KiB in a service). A
//! follower accepts a few entries more, and the rest after its next snapshot, so its heap is bounded too. At boot, the
//! replica takes over the log that the store has read without copying it, so that the log fits into the heap again.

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
