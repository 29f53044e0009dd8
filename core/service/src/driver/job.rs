//! [`Job`]: work for a store, and its [end](Done).

use alloc::vec::Vec;

use raftbare::NodeId;
use raftbare::replica::{Batch, ChunkToSend, NewSnapshot, Snapshot};

use super::fault::Fault;

/// Something that can take time.
#[derive(Debug)]
#[expect(
    clippy::large_enum_variant,
    reason = "nearly every job is a batch, and a box for each would cost more than the copy"
)]
pub enum Job<P> {
    /// Store the batch durably, and end with [`Done::Stored`].
    Store(Batch<P>),
    /// Read this part of the stored snapshot, and send it to the node. Nothing follows.
    SendChunk(NodeId, ChunkToSend),
    /// Store the second copy of the state as a new snapshot, and end with [`Done::Saved`].
    SaveCopy(NewSnapshot),
    /// Store these bytes as a new snapshot, and end with [`Done::Saved`].
    Save(NewSnapshot, Vec<u8>),
    /// Read the stored snapshot, and end with [`Done::Loaded`] or [`Done::Decoded`].
    Load(Snapshot),
}

/// The end of a job.
#[derive(Debug)]
pub enum Done<S, P> {
    Stored(Batch<P>),
    /// The batch was not stored, or perhaps not.
    Failed(Batch<P>),
    Saved(NewSnapshot),
    NotSaved(NewSnapshot),
    /// The bytes of the snapshot. The driver decodes the state, and does nothing else meanwhile.
    Loaded(Snapshot, Vec<u8>),
    /// The state in the snapshot, which another thread has decoded.
    Decoded(Snapshot, Result<S, Fault>),
}
