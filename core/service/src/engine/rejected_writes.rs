//! [`RejectedWrites`]: keeps a write out of the log once admission control has rejected it.
//!
//! The sender of a rejected write tells its caller that the command was not applied. But the network can duplicate the write, and
//! the state can have room again when the second copy arrives.
//!
//! This record is in memory, and outlasts a change of the leader, because a duplicate has the address of the original.

use alloc::vec::Vec;

use raftbare::NodeId;

use super::admission::Rejected;
use super::error::Error;

/// The latest rejected writes of each node that forwards writes.
#[derive(Debug, Default)]
pub(super) struct RejectedWrites(Vec<Window>);

/// A sliding window over 64 sequence numbers of one node's session.
#[derive(Debug)]
struct Window {
    from: NodeId,
    session: u64,
    /// The highest sequence number that was rejected.
    newest: u64,
    /// Bit `n` is set if the write `newest - n` was rejected.
    bits: u64,
    /// The error of the last rejection.
    error: Error,
}

impl Window {
    /// Returns the bit of a write, or 0 if the write is outside the window.
    fn bit(&self, seq: u64) -> u64 {
        match self.newest.checked_sub(seq) {
            Some(age @ ..64) => 1 << age,
            _ => 0,
        }
    }
}

impl RejectedWrites {
    /// Returns the error for a write that was rejected before.
    pub(super) fn find(&self, session: u64, seq: u64) -> Option<Error> {
        let window = self.0.iter().find(|window| window.session == session)?;
        (window.bits & window.bit(seq) != 0).then_some(window.error)
    }

    pub(super) fn insert(&mut self, from: NodeId, write: &Rejected) {
        let first = Window {
            from,
            session: write.session,
            newest: write.seq,
            bits: 1,
            error: write.error,
        };
        let Some(window) = self.0.iter_mut().find(|window| window.from == from) else {
            return self.0.push(first);
        };
        // A node has a new session after each restart.
        if window.session != write.session {
            *window = first;
        }
        let ahead = write.seq.saturating_sub(window.newest);
        window.newest += ahead;
        window.bits = window.bits.unbounded_shl(ahead.min(64) as u32) | window.bit(write.seq);
        window.error = write.error;
    }
}
