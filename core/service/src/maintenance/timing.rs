//! [`Timing`]: the election timeout of a server, and the thresholds of liveness that follow it.
//!
//! Each server has its own setting, so nothing that must be equal on all nodes follows it:
//!
//! | What stays | Why |
//! |---|---|
//! | the heartbeat interval | a follower with a shorter timeout, and a witness, which has no setting, keep their leader |
//! | the lease of a leader's task, and its waits | they rest on confirmed reads, and must be equal on all nodes |
//! | the share of an outage that the quorum time counts | applications choose the length of their leases by it |
//! | the age at which a report expires | a restart script must not count a server that has just stopped |

use raftbare::StableLeadership;
use raftbare::replica::Payload;

use crate::engine::{Engine, Options};
use crate::raw::RawMachine;

/// The shortest election timeout of a server, from [`DEFAULT`](Self::DEFAULT) to [`MAX`](Self::MAX).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timing {
    election_ms: u64,
}

impl Timing {
    /// The default, which is also the minimum. All thresholds are stated for it.
    pub const DEFAULT: Self = Self { election_ms: 400 };
    /// With more, a failover would outlast the default timeout of a request.
    pub const MAX: Self = Self { election_ms: 4_000 };

    /// An fsync that takes up to a second does not cost the leader its leadership.
    const SILENT_HEARTBEATS: u8 = 60;
    /// How long a server can be behind before a witness stands in for it.
    const WITNESS_HEARTBEATS: u8 = 6;

    /// Returns `None` if the election timeout is out of range.
    #[must_use]
    pub fn new(election_ms: u64) -> Option<Self> {
        let range = Self::DEFAULT.election_ms..=Self::MAX.election_ms;
        range.contains(&election_ms).then_some(Self { election_ms })
    }

    /// Returns the timing that is nearest to the engine's election timeout.
    pub(crate) fn of<M: RawMachine, P: Payload>(engine: &Engine<M, P>) -> Self {
        let own_ms = engine.driver.election_ms();
        let election_ms = own_ms.clamp(Self::DEFAULT.election_ms, Self::MAX.election_ms);
        Self { election_ms }
    }

    /// Returns the shortest election timeout. The longest is twice that.
    #[must_use]
    pub const fn election_ms(self) -> u64 {
        self.election_ms
    }

    /// Lengthens a threshold in proportion to the election timeout.
    #[must_use]
    pub const fn stretch(self, threshold: u64) -> u64 {
        threshold.saturating_mul(self.election_ms) / Self::DEFAULT.election_ms
    }

    /// Returns the time on a slower clock, which stretches all thresholds that are measured on that clock.
    pub(crate) fn slow_clock(self, now_ms: u64) -> u64 {
        let scaled = now_ms.saturating_mul(Self::DEFAULT.election_ms);
        scaled.checked_div(self.election_ms).unwrap_or(now_ms)
    }

    fn stretch_heartbeats(self, count: u8) -> u8 {
        u8::try_from(self.stretch(count.into())).unwrap_or(u8::MAX)
    }

    /// Sets the election timeout, and stretches the thresholds among the options. Call this once.
    pub fn configure(self, options: &mut Options) {
        options.driver.election_ms = self.election_ms;
        let replica = &mut options.driver.replica;
        let stretched = self.stretch(replica.transfer_timeouts.into());
        replica.transfer_timeouts = u32::try_from(stretched).unwrap_or(u32::MAX);
        replica.node.transfer_timeouts = self.stretch_heartbeats(replica.node.transfer_timeouts);
        let silent_timeouts = self.stretch_heartbeats(Self::SILENT_HEARTBEATS);
        replica.node.stable_leadership = Some(StableLeadership { silent_timeouts });
    }

    /// Adapts the thresholds that are not options to the engine's election timeout. Call this once, before the first turn.
    pub fn adapt<M: RawMachine, P: Payload>(engine: &mut Engine<M, P>) {
        let this = Self::of(engine);
        let retry_ms = engine.retry_ms_mut();
        *retry_ms = this.stretch(*retry_ms);
        engine.quorum_step_ms = engine.quorum_step_ms.min(Self::DEFAULT.election_ms);
        let patience = this.stretch_heartbeats(Self::WITNESS_HEARTBEATS);
        engine.replica_mut().set_witness_patience(patience);
    }
}
