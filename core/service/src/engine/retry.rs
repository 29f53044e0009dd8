//! [`Retry`]: decides when a command is sent to the leader again.
//!
//! A timer cannot tell a lost command from one that is still in flight on a narrow link. So if many bytes are pending,
//! the node first sends a [`Probe`], which follows the command to the leader. The answer is the end of the leader's log.
//! A command is lost if it is still pending when this node has applied all entries up to there.

/// Commands of up to this number of bytes in total are cheap enough to send twice.
pub(super) const SMALL_COMMAND_BYTES: usize = 4_096;

/// How long to wait for an answer before asking again.
const RETRY_MS: u64 = 300;

/// The next attempt to send a command.
#[derive(Debug, Clone, Copy)]
pub(super) struct Retry {
    pub(super) at_ms: u64,
    /// The number of the first probe that can follow the last attempt; 0 if there was no attempt.
    pub(super) first_probe: u64,
}

impl Retry {
    /// For a command that the present leader was not sent yet.
    pub(super) const NOW: Self = Self {
        at_ms: 0,
        first_probe: 0,
    };

    /// For a command in the log of this leader: it cannot get lost during the term.
    pub(super) const NEVER: Self = Self {
        at_ms: u64::MAX,
        first_probe: 0,
    };

    /// Returns whether the last attempt can still be in flight.
    pub(super) fn is_in_doubt(self, probe: Probe, applied: u64) -> bool {
        self.first_probe != 0 && (probe.read_id < self.first_probe || applied < probe.index)
    }
}

/// The last probe that the present leader has answered.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Probe {
    pub(super) read_id: u64,
    pub(super) index: u64,
}

impl Probe {
    /// A probe is a question for a read index with this bit in its number. Leaders of versions without probes answer with
    /// an ordinary read index, which can only cause a needless retry.
    pub(super) const MARK: u64 = 1 << 63;
}

/// When to ask again. A leader that cannot take a command yet soon can.
pub(super) fn retry_at(now_ms: u64, is_sent: bool) -> u64 {
    let wait = match is_sent {
        true => RETRY_MS,
        false => RETRY_MS / 16,
    };
    now_ms.saturating_add(wait)
}
