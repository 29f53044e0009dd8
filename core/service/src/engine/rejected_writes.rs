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

/// A sliding window over 32 sequence numbers of one node's session. Their low 32 bits suffice, and take less flash.
#[derive(Debug)]
struct Window {
    from: NodeId,
    session: u64,
    /// The highest sequence number that was rejected.
    newest: u32,
    /// Bit `n` is set if the write `newest - n` was rejected.
    bits: u32,
    /// The error of the last rejection.
    error: Error,
}

impl Window {
    /// Returns the bit of a write, or 0 if the write is outside the window.
    fn bit(&self, seq: u32) -> u32 {
        1_u32.unbounded_shl(self.newest.wrapping_sub(seq))
    }
}

impl RejectedWrites {
    /// Returns the error for a write that was rejected before.
    pub(super) fn find(&self, session: u64, seq: u64) -> Option<Error> {
        let window = self.0.iter().find(|it| it.session == session)?;
        (window.bits & window.bit(seq as u32) != 0).then_some(window.error)
    }

    pub(super) fn insert(&mut self, from: NodeId, write: &Rejected) {
        let seq = write.seq as u32;
        let mut window = Window {
            from,
            session: write.session,
            newest: seq,
            bits: 0,
            error: write.error,
        };
        let Some(old) = self.0.iter_mut().find(|it| it.from == from) else {
            window.bits = 1;
            return self.0.push(window);
        };
        // A node has a new session after each restart.
        if old.session == window.session {
            window.newest = seq.max(old.newest);
            window.bits = old.bits.unbounded_shl(window.newest - old.newest);
        }
        window.bits |= window.bit(seq);
        *old = window;
    }
}
