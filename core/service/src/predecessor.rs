//! [`Predecessor`]: the formats of an older application whose cluster a service takes over. Unstable.

// This module may import only `codec`.

use alloc::vec::Vec;

use crate::codec::format::FormatError;

/// The formats of an older application, which wrote the log without an engine.
///
/// Engines replay the predecessor's entries and snapshots. The first entry of an engine ends that format, and later
/// entries of the predecessor are ignored.
#[derive(Debug)]
pub struct Predecessor<M> {
    /// Returns whether an entry has the predecessor's format.
    pub owns: fn(&[u8]) -> bool,
    /// Applies the entry at this index.
    pub apply: fn(&mut M, u64, &[u8]) -> Result<(), FormatError>,
    /// Appends a snapshot, which must not begin with the bytes `0, 1` or `0, 2`.
    pub save: fn(&M, &mut Vec<u8>) -> Result<(), FormatError>,
    /// Replaces the state with a snapshot that `save` has written.
    pub load: fn(&mut M, &[u8]) -> Result<(), FormatError>,
    /// Returns the sessions, which the engine continues. It can be called again, and then returns none.
    pub hand_over: fn(&mut M) -> Vec<LastWrite>,
    /// The predecessor's session limit, which stays in force until the cluster has finalized version 1.
    pub max_sessions: usize,
}

/// The last write of a session.
#[derive(Debug)]
pub struct LastWrite {
    /// The session ID.
    pub session: u64,
    /// The sequence number of the write.
    pub number: u64,
    /// The encoded response.
    pub answer: Vec<u8>,
}
