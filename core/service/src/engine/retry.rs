//! [`Retry`]: decides when a command is sent to the leader again.
//!
//! A timer cannot tell a lost command from a command that is still in flight on a slow link. So if many bytes are
//! pending, the node first sends a [`Probe`], which follows the command to the leader. The leader responds with its
//! last log index. A command is lost if it is still pending when this node has applied the log up to that index.

/// Commands of up to this total size are cheap enough to send twice.
pub(super) const SMALL_COMMAND_BYTES: usize = 4_096;

/// How long to wait for a response before a retry, by default.
pub(super) const RETRY_MS: u64 = 300;

/// The next attempt to send a command.
#[derive(Debug, Clone, Copy)]
pub(super) struct Retry {
    pub(super) at_ms: u64,
    /// The read ID of the first probe that can follow the last attempt. 0 if there was no attempt.
    pub(super) first_probe: u64,
}

impl Retry {
    /// For a command that was not sent to the current leader yet.
    pub(super) const NOW: Self = Self {
        at_ms: 0,
        first_probe: 0,
    };

    /// For a command in this leader's own log, where it cannot get lost during the term.
    pub(super) const NEVER: Self = Self {
        at_ms: u64::MAX,
        first_probe: 0,
    };

    /// Returns whether the last attempt can still be in flight.
    pub(super) fn is_in_doubt(self, probe: Probe, applied: u64) -> bool {
        self.first_probe != 0 && (probe.read_id < self.first_probe || applied < probe.index)
    }
}

/// The last probe to which the current leader has responded.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Probe {
    pub(super) read_id: u64,
    /// The leader's last log index when it responded.
    pub(super) index: u64,
}

impl Probe {
    /// A probe is a read index request with this bit in its read ID. A leader whose release has no probes responds with
    /// an ordinary read index, which can only cause a needless retry.
    pub(super) const MARK: u64 = 1 << 63;
}

/// Returns the time of the next attempt. A request that could not be sent is retried sooner, because the obstacle is
/// usually brief.
pub(super) fn retry_at(now_ms: u64, retry_ms: u64, is_sent: bool) -> u64 {
    let wait = match is_sent {
        true => retry_ms,
        false => RETRY_MS / 16,
    };
    now_ms.saturating_add(wait)
}
