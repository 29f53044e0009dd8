//! [`Attempts`]: decides whether a node's refusal proves that a write was not applied.

use tracing::warn;

use crate::Error;
use crate::protocol::{Request, is_from_log};

/// The attempts of one call.
#[derive(Debug, Default)]
pub(super) struct Attempts {
    /// The number of attempts that may have put a command into the log, including the latest attempt.
    writes: usize,
}

impl Attempts {
    pub(super) fn on_send(&mut self, request: &Request) {
        self.writes += usize::from(matches!(request, Request::Write { .. }));
    }

    /// Forgets the latest attempt, because an excluded node submits nothing.
    pub(super) fn on_excluded(&mut self) {
        self.writes = self.writes.saturating_sub(1);
    }

    /// Returns the error for a call whose latest attempt was invalid for this reason.
    ///
    /// A result from the log holds for all attempts. Any other reason depends on the node's binary or settings, so another
    /// node can have accepted the same command.
    pub(super) fn error_for(&self, reason: String) -> Error {
        if self.writes <= 1 || is_from_log(&reason) {
            return Error::Invalid(reason);
        }
        warn!(
            reason,
            "a node has refused the retry of a write, whose outcome is therefore unknown"
        );
        Error::TimedOut
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refused_retry_leaves_the_outcome_of_an_earlier_attempt_unknown() {
        let mut attempts = Attempts { writes: 2 };
        let failure = "the command has failed with SQLite code 2067, and has changed nothing";
        assert_eq!(attempts.error_for(failure.into()).sqlite_code(), Some(2067));
        let refusal = crate::error::needs_version(2);
        assert_eq!(attempts.error_for(refusal.clone()), Error::TimedOut);
        attempts.on_excluded();
        assert_eq!(attempts.error_for(refusal.clone()), Error::Invalid(refusal));
    }
}
