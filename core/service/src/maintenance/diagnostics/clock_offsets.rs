//! [`ClockOffsets`]: detects that this node's clock has stood still, by comparing it with the clock of a peer.
//!
//! The monotonic clock of a paused virtual machine often stops with it. Such a node notices no pause, and its silence looks
//! like a lost link. But afterwards, the clocks of its peers are further ahead than before.

use alloc::collections::VecDeque;

/// How far the clock of one peer was ahead of this node's clock, in its recent health reports. Oldest first.
#[derive(Debug, Default)]
pub(super) struct ClockOffsets(VecDeque<Sample>);

#[derive(Debug, Clone, Copy)]
struct Sample {
    own_ms: u64,
    peer_ms: u64,
}

impl Sample {
    fn offset_ms(&self) -> i128 {
        i128::from(self.peer_ms).saturating_sub(self.own_ms.into())
    }
}

/// How this node's clock has moved against the clock of a peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Shift {
    Steady,
    /// This node's clock has missed this many milliseconds.
    Missed(u64),
    /// The peer is new, its reports are late, or its own clock has stood still.
    Unknown,
}

impl ClockOffsets {
    /// About five seconds of reports. A silence does not displace them.
    const LEN: usize = 24;
    /// A delay only lowers an offset, so the highest of this many samples counts.
    const GROUP: usize = 3;
    /// A burst of queued reports makes one sample.
    const BURST_MS: u64 = 100;
    /// A shorter pause causes no election.
    const TOLERANCE_MS: u64 = 250;

    /// Records the process times at which a report has arrived, and at which it was sent.
    pub(super) fn push(&mut self, own_ms: u64, peer_ms: u64) {
        match self.0.back_mut() {
            // The peer has restarted.
            Some(last) if peer_ms < last.peer_ms => self.0.clear(),
            Some(last) if own_ms.saturating_sub(last.own_ms) < Self::BURST_MS => {
                last.peer_ms = peer_ms;
                return;
            }
            _ => {}
        }
        if self.0.len() >= Self::LEN {
            self.0.pop_front();
        }
        self.0.push_back(Sample { own_ms, peer_ms });
    }

    /// Returns the shift across this process time, or `None` until enough reports have arrived after that time.
    pub(super) fn shift_across(&self, own_ms: u64) -> Option<Shift> {
        let before = self.0.partition_point(|it| it.own_ms < own_ms);
        let shift = match before > Self::GROUP {
            true => self.shift(),
            false => Shift::Unknown,
        };
        (self.0.len().saturating_sub(before) >= Self::GROUP).then_some(shift)
    }

    /// Returns the shift between the oldest and the newest samples.
    pub(super) fn shift(&self) -> Shift {
        let old = (self.0.iter().take(Self::GROUP)).max_by_key(|it| it.offset_ms());
        let new = (self.0.iter().rev().take(Self::GROUP)).max_by_key(|it| it.offset_ms());
        let Some((old, new)) = old.zip(new) else {
            return Shift::Unknown;
        };
        let own_ms = new.own_ms.saturating_sub(old.own_ms);
        let peer_ms = new.peer_ms.saturating_sub(old.peer_ms);
        // Clocks drift during a long partition.
        if own_ms.abs_diff(peer_ms) < Self::TOLERANCE_MS.saturating_add(own_ms / 1_000) {
            return Shift::Steady;
        }
        (peer_ms.checked_sub(own_ms)).map_or(Shift::Unknown, Shift::Missed)
    }
}
