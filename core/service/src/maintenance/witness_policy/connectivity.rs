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

#[derive(Debug, Clone, Copy)]
struct CheckResult {
    is_connected: bool,
    arrived_ms: u64,
}

/// The checks of one term. At most one of `requested_ms` and `result` is set:
///
/// | State | Fields | Verdict, once a check has passed | Ends when |
/// |---|---|---|---|
/// | idle | neither | proceed | the witness is at stake, or no check has passed yet |
/// | checking | `requested_ms` | wait | a result arrives, or after [`TIMEOUT_MS`], which counts as a failure |
/// | checked | `result` | proceed if connected, else give way | the result is [`FRESH_MS`] old |
///
/// Until a check has passed, the verdict is always to proceed. After that, any state ends when the witness is not at stake.
#[derive(Debug, Default)]
pub(super) struct Connectivity {
    /// Whether a check has passed. A leader that was elected without a network keeps leading: the other server was no
    /// better off, and they would hand the leadership back and forth.
    was_connected: bool,
    has_failed: bool,
    /// When the result that is outstanding was requested.
    requested_ms: Option<u64>,
    /// The last result, while it is fresh.
    result: Option<CheckResult>,
}

impl Connectivity {
    pub(super) fn wants_check(&self) -> bool {
        self.requested_ms.is_some()
    }

    pub(super) fn has_only_failed(&self) -> bool {
        self.has_failed && !self.was_connected
    }

    /// Records the result of a check, unless that check began before the request.
    pub(super) fn on_check(&mut self, is_connected: bool, began_ms: u64, now_ms: u64) {
        let is_requested = self.requested_ms.is_some_and(|ms| ms <= began_ms);
        if is_requested {
            self.record(is_connected, now_ms);
        }
    }

    fn record(&mut self, is_connected: bool, now_ms: u64) {
        self.was_connected |= is_connected;
        self.has_failed |= !is_connected;
        self.requested_ms = None;
        self.result = Some(CheckResult {
            is_connected,
            arrived_ms: now_ms,
        });
    }

    /// `is_at_stake`: the next write needs the witness, which would still vote for another server.
    pub(super) fn step(&mut self, is_at_stake: bool, now_ms: u64) -> Verdict {
        if self.was_connected && !is_at_stake {
            self.requested_ms = None;
            self.result = None;
            return Verdict::Proceed;
        }
        let is_fresh = |result: &CheckResult| now_ms.saturating_sub(result.arrived_ms) < FRESH_MS;
        self.result = self.result.filter(is_fresh);
        if self.result.is_none() {
            self.await_check(now_ms);
        }
        match self.result {
            _ if !self.was_connected => Verdict::Proceed,
            Some(result) if result.is_connected => Verdict::Proceed,
            Some(_) => Verdict::GiveWay,
            None => Verdict::Wait,
        }
    }

    /// Requests a check unless one is outstanding, and counts a check that is overdue as failed.
    fn await_check(&mut self, now_ms: u64) {
        let requested_ms = *self.requested_ms.get_or_insert(now_ms);
        if now_ms.saturating_sub(requested_ms) >= TIMEOUT_MS {
            self.record(false, now_ms);
        }
    }
}
