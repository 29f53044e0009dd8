//! [`Predecessor`]: an earlier program whose cluster a service takes over. This interface can change between versions.

use alloc::vec::Vec;

use crate::codec::format::FormatError;

/// The formats of an earlier program, which wrote the log without an engine.
///
/// Its nodes can be in one cluster with engines, which add no entries of their own until one of them
/// [lists](crate::engine::Engine::propose_member) a member. From that entry on, the predecessor's entries have no effect.
#[derive(Debug)]
pub struct Predecessor<M> {
    /// Returns whether an entry has its format.
    pub owns: fn(&[u8]) -> bool,
    /// Applies the entry at this index.
    pub apply: fn(&mut M, u64, &[u8]) -> Result<(), FormatError>,
    /// Appends a snapshot. It must not begin with the bytes `0, 1` or `0, 2`.
    pub save: fn(&M, &mut Vec<u8>) -> Result<(), FormatError>,
    pub load: fn(&mut M, &[u8]) -> Result<(), FormatError>,
    /// Converts the state, and returns the sessions, which the engine continues.
    pub hand_over: fn(&mut M) -> Vec<LastWrite>,
    /// The limit for sessions, which stays.
    pub max_sessions: usize,
}

/// The last write of a session.
#[derive(Debug)]
pub struct LastWrite {
    pub session: u64,
    pub number: u64,
    pub answer: Vec<u8>,
}
