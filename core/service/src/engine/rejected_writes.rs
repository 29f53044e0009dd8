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

/// A sliding window over 32 sequence numbers of one node's session.
#[derive(Debug)]
struct Window {
    from: NodeId,
    /// The rejected write with the highest sequence number.
    newest: Rejected,
    /// Bit `n` is set if the write `newest.seq - n` was rejected.
    bits: u32,
}

impl RejectedWrites {
    /// Returns the error for a write that was rejected before.
    pub(super) fn find(&self, session: u64, seq: u64) -> Option<Error> {
        let window = self.0.iter().find(|it| it.newest.session == session)?;
        let age = window.newest.seq.checked_sub(seq)?;
        (window.bits & shifted(1, age) != 0).then_some(window.newest.error)
    }

    pub(super) fn insert(&mut self, from: NodeId, write: Rejected) {
        let first = Window {
            from,
            newest: write,
            bits: 1,
        };
        match self.0.iter_mut().find(|it| it.from == from) {
            None => self.0.push(first),
            // The node has restarted.
            Some(window) if window.newest.session != write.session => *window = first,
            Some(window) if window.newest.seq < write.seq => {
                window.bits = shifted(window.bits, write.seq - window.newest.seq) | 1;
                window.newest = write;
            }
            Some(window) => window.bits |= shifted(1, window.newest.seq - write.seq),
        }
    }
}

/// Shifts left, and drops the bits that leave the window.
fn shifted(bits: u32, places: u64) -> u32 {
    bits.unbounded_shl(places.min(u32::BITS.into()) as u32)
}
