//! [`RejectedWrites`]: keeps a write out of the log once admission control has rejected it.
//!
//! The sender of a rejected write tells its caller that the command was not applied. But the network can duplicate the write, and
//! the state can have room again when the second copy arrives.
//!
//! This record is in memory, and outlasts a change of the leader, because a duplicate has the address of the original.

use alloc::boxed::Box;

use raftbare::NodeId;

use super::admission::Rejected;
use super::error::Error;

/// The latest rejected writes of each node that forwards writes. A linked list, because an empty one takes only one word of a
/// board's heap.
#[derive(Debug, Default)]
pub(super) struct RejectedWrites(Option<Box<Window>>);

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
    others: RejectedWrites,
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
        let window = self.0.as_ref()?;
        if window.session != session {
            return window.others.find(session, seq);
        }
        (window.bits & window.bit(seq as u32) != 0).then_some(window.error)
    }

    pub(super) fn insert(&mut self, from: NodeId, write: &Rejected) {
        let seq = write.seq as u32;
        let window = self.0.get_or_insert_with(|| {
            Box::new(Window {
                from,
                session: write.session,
                newest: seq,
                bits: 0,
                error: write.error,
                others: Self(None),
            })
        });
        if window.from != from {
            return window.others.insert(from, write);
        }
        // A node has a new session after each restart.
        if window.session != write.session {
            (window.session, window.newest, window.bits) = (write.session, seq, 0);
        }
        let ahead = seq.saturating_sub(window.newest);
        window.newest += ahead;
        window.bits = window.bits.unbounded_shl(ahead) | window.bit(seq);
        window.error = write.error;
    }
}
