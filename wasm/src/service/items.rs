//! [`Items`]: what a node wants JavaScript to do, as bytes.
//!
//! Numbers are floating-point numbers of eight bytes, the lowest byte first, so JavaScript reads them without a `BigInt`.
//! `js/src/service/items.ts` reads the items.

use alloc::vec::Vec;

/// The kinds of items, which are their first bytes.
#[derive(Debug, Clone, Copy)]
pub(super) enum Kind {
    End,
    /// Send a packet to a node: its number, bytes.
    Send,
    /// Apply a command: index, cluster time, the agreed version or 0, bytes.
    Apply,
    /// Replace the state by these bytes.
    Load,
    /// A request has ended: its number, an [`Outcome`], and the index that the state must have reached for the answer.
    Answer,
    /// Store the changes that follow. Then, if the first number is 1, report that.
    Store,
    /// Store bytes under a key.
    Put,
    /// Remove all keys from the first one to the last one.
    Remove,
    /// Return the state as bytes at once.
    Save,
    /// The node has stopped, for a [`Reason`]. A version or 0 follows.
    Stop,
    /// The state has all commands up to this index.
    Applied,
    /// The others do not need this node, which wants to leave.
    Free,
    /// The cluster has agreed on this version.
    Agreed,
}

/// The end of a request.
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
    /// The cluster knows another store of this node.
    OtherStore,
    /// The data is of a program with `needsVersion`, which this program lacks.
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
