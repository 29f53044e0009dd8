//! [`Job`]: storage I/O that the runtime performs, and [`Done`], its completion.

use alloc::vec::Vec;

use raftbare::NodeId;
use raftbare::replica::{Batch, ChunkToSend, NewSnapshot, Snapshot};

use super::fault::Fault;

/// Storage I/O for the runtime. A job can run in the background.
#[derive(Debug)]
#[allow(
    clippy::large_enum_variant,
    reason = "a batch is large on bare metal, where a box would take memory for each commit"
)]
pub enum Job<P> {
    /// Write the batch and fsync it, then report [`Done::Stored`], or [`Done::Failed`] on an error. Only one batch is
    /// in progress at a time.
    Store(Batch<P>),
    /// Read this chunk of the stored snapshot, and send it to the node. There is no completion to report.
    SendChunk(NodeId, ChunkToSend),
    /// Like [`Save`](Self::Save), but serialize the runtime's [second copy](super::Options::has_copy) of the state, at
    /// the position of the snapshot. With maintenance, ask [`Engine::accept_snapshot`](crate::engine::Engine::accept_snapshot)
    /// before you store the bytes.
    SaveCopy(NewSnapshot),
    /// Pass these bytes to [`NewSnapshot::write`], write them and fsync them, then report [`Done::Saved`], or
    /// [`Done::NotSaved`] on an error. Keep the old snapshot until a [batch](Batch::snapshot) installs the new
    /// snapshot.
    Save(NewSnapshot, Vec<u8>),
    /// Read the stored snapshot, then report [`Done::Loaded`] or [`Done::Decoded`].
    Load(Snapshot),
}

/// The completion of a [`Job`].
#[derive(Debug)]
pub enum Done<S, P> {
    /// The batch is durable.
    Stored(Batch<P>),
    /// The write has failed, or its outcome is unknown. The node stops.
    Failed(Batch<P>),
    /// The bytes of the new snapshot are durable.
    Saved(NewSnapshot),
    /// The new snapshot was not stored. The node continues with its old snapshot.
    NotSaved(NewSnapshot),
    /// The bytes of the snapshot. The driver decodes them in the same call, which blocks the node.
    Loaded(Snapshot, Vec<u8>),
    /// The state in the snapshot, decoded by the runtime, for example on another thread.
    Decoded(Snapshot, Result<S, Fault>),
}
