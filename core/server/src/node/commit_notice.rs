//! [`CommitNotice`]: tells followers of a commit before the next heartbeat, so that their watches and stale reads are prompt.

use raftbare::replica::{Payload, Replica};

/// Decides when the leader sends an extra heartbeat. Under load it sends none, because the next entry carries the commit index.
#[derive(Debug, Default)]
pub(super) struct CommitNotice {
    /// The last commit index, and when it was reached.
    last: (u64, u64),
    due_ms: Option<u64>,
}

impl CommitNotice {
    /// A service is quiet after this long without a commit.
    const QUIET_MS: u64 = 5;

    /// Call this before each turn.
    pub(super) fn step<P: Payload>(&mut self, replica: &mut Replica<P>, now_ms: u64) {
        let node = replica.node();
        if !node.role().is_leader() {
            self.due_ms = None;
        } else if self.is_due(node.commit_index().get(), now_ms) {
            // A read is a heartbeat that does not count as a timeout. Nobody waits for its result.
            let _ = replica.read();
        }
    }

    fn is_due(&mut self, commit_index: u64, now_ms: u64) -> bool {
        if commit_index > self.last.0 {
            let was_quiet = now_ms >= self.last.1 + Self::QUIET_MS;
            self.due_ms = Some(now_ms + if was_quiet { 0 } else { Self::QUIET_MS });
            self.last = (commit_index, now_ms);
        }
        self.due_ms.take_if(|it| *it <= now_ms).is_some()
    }

    pub(super) fn deadline(&self) -> u64 {
        self.due_ms.unwrap_or(u64::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_burst_has_a_notice_at_its_start_and_after_its_end() {
        let mut notice = CommitNotice::default();
        let commit_index = |now_ms: u64| now_ms.clamp(9, 50) - 9 + u64::from(now_ms >= 80);
        let due = (0..100).filter(|it| notice.is_due(commit_index(*it), *it));
        assert_eq!(Vec::from_iter(due), [10, 55, 80]);
    }
}
