//! [`Connectivity`]: finds out whether a leader has lost the other server, or its own network.

/// A check that takes longer has failed.
const TIMEOUT_MS: u64 = 1_000;
/// A result is used for this long, and the next check waits for as long.
const FRESH_MS: u64 = 500;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    Proceed,
    /// The witness must learn no position until the check has a result.
    Wait,
    GiveWay,
}

/// The checks of one term.
#[derive(Debug, Default)]
pub(super) struct Connectivity {
    /// Whether a check has passed. A leader that was elected without a network keeps leading: the other server was no
    /// better off, and they would hand the leadership back and forth.
    was_connected: bool,
    has_failed: bool,
    /// When the result that is outstanding was requested.
    requested_ms: Option<u64>,
    /// The last result, and when it arrived.
    result: Option<(bool, u64)>,
}

impl Connectivity {
    pub(super) fn wants_check(&self) -> bool {
        self.requested_ms.is_some()
    }

    pub(super) fn has_only_failed(&self) -> bool {
        self.has_failed && !self.was_connected
    }

    pub(super) fn on_check(&mut self, is_connected: bool, began_ms: u64, now_ms: u64) {
        if self.requested_ms.take_if(|it| *it <= began_ms).is_some() {
            self.was_connected |= is_connected;
            self.has_failed |= !is_connected;
            self.result = Some((is_connected, now_ms));
        }
    }

    /// `is_at_stake`: the next write needs the witness, which would still vote for another server.
    pub(super) fn step(&mut self, is_at_stake: bool, now_ms: u64) -> Verdict {
        if self.was_connected && !is_at_stake {
            (self.requested_ms, self.result) = (None, None);
            return Verdict::Proceed;
        }
        self.result
            .take_if(|it| now_ms.saturating_sub(it.1) >= FRESH_MS);
        if self.result.is_none()
            && now_ms.saturating_sub(*self.requested_ms.get_or_insert(now_ms)) >= TIMEOUT_MS
        {
            self.on_check(false, now_ms, now_ms);
        }
        match self.result {
            _ if !self.was_connected => Verdict::Proceed,
            Some((true, _)) => Verdict::Proceed,
            Some((false, _)) => Verdict::GiveWay,
            None => Verdict::Wait,
        }
    }
}
