//! [`Items`]: the work that a node hands to JavaScript, as bytes.
//!
//! Numbers are little-endian `f64`s, so JavaScript reads them without a `BigInt`. `js/src/service/items.ts` reads the
//! items.

use alloc::vec::Vec;

/// The kind of an item, which is its first byte.
#[derive(Debug, Clone, Copy)]
pub(super) enum Kind {
    End,
    /// Send a packet: the receiver's ID, bytes.
    Send,
    /// Apply a command: index, cluster time, the finalized version or 0, bytes.
    Apply,
    /// Replace the state by these bytes.
    Load,
    /// A request has completed: its ID, an [`Outcome`], and the index that must be applied before it resolves.
    Answer,
    /// Store the changes that follow a flag. If the flag is 1, they are a batch: call `stored` afterwards.
    Store,
    /// Store bytes under a key.
    Put,
    /// Remove an inclusive range of keys.
    Remove,
    /// Call `save` with the state immediately.
    Save,
    /// The node has stopped, for a [`Reason`]. A version or 0 follows.
    Stop,
    /// The applied index.
    Applied,
    /// The node is shutting down, and the cluster no longer needs it.
    MayStop,
    /// The cluster has finalized this version.
    Agreed,
}

/// The outcome of a request.
#[derive(Debug, Clone, Copy)]
pub(super) enum Outcome {
    Done,
    TimedOut,
    TooLong,
    Busy,
    NeedsVersion,
    Outdated,
    UnknownSession,
}

/// Why a node has stopped.
#[derive(Debug, Clone, Copy)]
pub(super) enum Reason {
    /// The log or a snapshot cannot be read.
    Unreadable,
    /// The cluster knows this node by another store ID.
    OtherStore,
    /// The data was written with `needsVersion`, which this application lacks.
    Newer,
}

/// Appends items to a result.
pub(super) trait Items {
    /// Begins an item.
    fn kind(&mut self, kind: Kind);
    fn number(&mut self, value: u64);
    fn bytes(&mut self, bytes: &[u8]);
}

impl Items for Vec<u8> {
    fn kind(&mut self, kind: Kind) {
        self.push(kind as u8);
    }

    fn number(&mut self, value: u64) {
        self.extend_from_slice(&(value as f64).to_le_bytes());
    }

    fn bytes(&mut self, bytes: &[u8]) {
        self.number(bytes.len() as u64);
        self.extend_from_slice(bytes);
    }
}
