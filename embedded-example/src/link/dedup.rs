//! [`DedupWindow`]: tells the new frames of a node from duplicates.

use embassy_time::{Duration, Instant};

/// A window expires this long after its newest frame, because a node that restarts can reuse sequence numbers.
///
/// A duplicate that arrives later is delivered, which [`Network`](super::Network) allows.
const WINDOW_LIFE: Duration = Duration::from_millis(100);

/// A sliding window over the last 32 sequence numbers of one source.
#[derive(Debug, Clone, Copy)]
pub(super) struct DedupWindow {
    /// The port on which the newest frame arrived first, which is the shortest route to the source.
    pub(super) port: u8,
    /// When the newest frame arrived.
    pub(super) at: Instant,
    /// The sequence number of the newest frame.
    seq: u16,
    /// Bit `n` is set if frame `seq - n` has arrived. Bit 0 is always set.
    seen: u32,
}

impl DedupWindow {
    pub(super) fn new(seq: u16, port: usize, at: Instant) -> Self {
        Self {
            port: u8::try_from(port).unwrap_or(u8::MAX),
            at,
            seq,
            seen: 1,
        }
    }

    /// Adds a frame. Returns `None` if the frame is a duplicate.
    pub(super) fn followed_by(self, next: Self) -> Option<Self> {
        let has_expired = next.at.saturating_duration_since(self.at) >= WINDOW_LIFE;
        match next.seq.wrapping_sub(self.seq).cast_signed() {
            ahead @ 1..=31 => {
                let seen = self.seen << ahead | 1;
                Some(Self { seen, ..next })
            }
            ahead @ -31..=0 if !has_expired => {
                let seen = self.seen | 1 << -ahead;
                (seen != self.seen).then_some(Self { seen, ..self })
            }
            // The node has restarted, or many of its frames have taken another route.
            _ => Some(next),
        }
    }
}

/// Returns the sequence number of a node's first frame. Similar seeds give distant results.
pub(crate) const fn initial_seq(seed: u64) -> u16 {
    (seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 48) as u16
}
