//! [`CommitNotice`]: tells followers of a commit before the next heartbeat, so that their watches and stale reads are prompt.

use raftbare::replica::{Payload, Replica};

/// Decides when the leader sends an extra heartbeat.
///
/// The first commit after a quiet time gets its notice at once. Each further commit of a burst postpones the notice, because
/// the next entry carries the commit index anyway. So a burst costs two notices, however long it is.
#[derive(Debug, Default)]
pub(super) struct CommitNotice {
    /// The highest commit index that this node has seen as the leader.
    commit_index: u64,
    /// When `commit_index` was reached.
    committed_ms: u64,
    /// When to announce `commit_index`. `None` once that is done, and on a follower.
    due_ms: Option<u64>,
}

impl CommitNotice {
    /// A service is quiet after this long without a commit.
    const QUIET_MS: u64 = 5;

    pub(super) fn step<P: Payload>(&mut self, replica: &mut Replica<P>, now_ms: u64) {
        let node = replica.node();
        if !node.role().is_leader() {
            self.due_ms = None;
        } else if self.poll(node.commit_index().get(), now_ms) {
            // A read is a heartbeat that does not count as a timeout. Nobody waits for its result.
            let _ = replica.read();
        }
    }

    /// Returns `true` once for each notice.
    fn poll(&mut self, commit_index: u64, now_ms: u64) -> bool {
        if commit_index > self.commit_index {
            let was_quiet = now_ms >= self.committed_ms + Self::QUIET_MS;
            let delay_ms = if was_quiet { 0 } else { Self::QUIET_MS };
            self.due_ms = Some(now_ms + delay_ms);
            self.commit_index = commit_index;
            self.committed_ms = now_ms;
        }
        self.due_ms.take_if(|due_ms| *due_ms <= now_ms).is_some()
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
        let due = (0..100).filter(|it| notice.poll(commit_index(*it), *it));
        assert!(due.eq([10, 55, 80]));
    }
}
