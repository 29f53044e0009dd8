//! [`Checksums`]: computes checksums of the state for the consistency check, at the same indexes as the other nodes, without
//! coordination.
//!
//! A checksum is taken after the first entry in each period of the *cluster time*, which is the time in the log's entries. Each
//! node chooses its period by how long a checksum takes it. Periods are powers of two, so wherever a slow node's period begins,
//! a faster node's period begins too, and the two nodes have a checksum to compare.

use std::time::{Duration, Instant};

use raftbare_service::StateMachine;
use raftbare_service::engine::{Checksum, Fingerprint, Replicated};

use super::read_back::ReadBack;
use crate::backend::memory::hashes::Hashes;
use crate::backend::memory::replay_record::Recorder;

#[derive(Debug)]
pub(super) struct Checksums {
    period_ms: u64,
    /// The cluster time of the last entry.
    time_ms: u64,
    /// A limit in real time, because cluster time passes quickly while an old log is replayed.
    not_before: Instant,
}

impl Checksums {
    pub(super) fn new() -> Self {
        Self {
            period_ms: period_ms(Duration::ZERO),
            time_ms: 0,
            not_before: Instant::now(),
        }
    }

    /// Call this after each entry. Returns a checksum if one is due, and how long it took.
    pub(super) fn after_entry<M: StateMachine>(
        &mut self,
        state: &Replicated<M>,
        index: u64,
        read_back: &mut ReadBack,
        recorder: &mut Recorder,
    ) -> Option<(Fingerprint, Duration)> {
        let before_ms = std::mem::replace(&mut self.time_ms, state.time_ms());
        if before_ms / self.period_ms == self.time_ms / self.period_ms
            || Instant::now() < self.not_before
        {
            return None;
        }
        let begun = Instant::now();
        let checksum = compute(state, index, read_back, recorder);
        self.period_ms = period_ms(begun.elapsed());
        self.not_before = begun + Duration::from_millis(self.period_ms / 4);
        checksum
    }
}

/// Returns the checksum of a state, and how long it took. Also records the state for the replay check.
///
/// A state that cannot be decoded has no checksum. Correcting its type changes its bytes, which must not count as a divergence.
pub(super) fn compute<M: StateMachine>(
    state: &Replicated<M>,
    index: u64,
    read_back: &mut ReadBack,
    recorder: &mut Recorder,
) -> Option<(Fingerprint, Duration)> {
    let begun = Instant::now();
    let (hashes, len) = Hashes::of(state).unzip();
    let is_sound = read_back.is_sound(state, len);
    let hashes = hashes.filter(|_| is_sound);
    let time = begun.elapsed();
    recorder.store(state, hashes);
    let Hashes {
        checksum: value,
        digest,
    } = hashes?;
    let fingerprint = Fingerprint {
        checksum: Checksum { index, value },
        digest: Some(digest),
    };
    Some((fingerprint, time))
}

/// Returns the period for a checksum that takes this long. Checksums use at most 1 % of the time, or up to 10 % if the
/// period would otherwise exceed half a minute.
fn period_ms(time: Duration) -> u64 {
    let ms = u64::from(u32::try_from(time.as_millis()).unwrap_or(u32::MAX));
    (100 * ms)
        .clamp(1 << 10, 1 << 15)
        .max(10 * ms)
        .next_power_of_two()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slow_checksums_are_rare() {
        let periods = [0, 50, 3_000, 5_000].map(|ms| period_ms(Duration::from_millis(ms)));
        assert_eq!(periods, [1_024, 8_192, 32_768, 65_536]);
    }
}
