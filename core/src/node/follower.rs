//! Followers: voting (§5.2, §5.4.1) and accepting the leader's entries (§5.3).

use super::{Node, RoleState};
use crate::{Event, LogEntries, LogIndex, LogPosition, MessageHeader};

impl Node {
    /// §5.2, §5.4.1: votes for a candidate of the current term, if this node has not voted for another node and the
    /// candidate's log is at least as up-to-date. Otherwise this node neither replies nor resets its timer, so that a
    /// candidate which cannot win does not stop others from campaigning.
    #[cold]
    pub(super) fn handle_request_vote_call(
        &mut self,
        header: MessageHeader,
        last_position: LogPosition,
    ) {
        // The log is also checked for a repeated vote: after a crash between saving the term and saving the vote,
        // the stored vote belongs to an older term.
        let is_free = self.voted_for.is_none_or(|id| id == header.from);
        if !is_free || !last_position.is_up_to_date(self.log.last_position()) {
            return;
        }
        self.become_follower(self.current_term); // Abandons any pre-vote in progress.
        self.set_voted_for(header.from);
        self.actions.set_election_timeout = true;
        self.grant_vote(header);
    }

    /// §5.2, §5.3: follows the leader of the current term, and accepts its entries.
    pub(super) fn handle_append_entries_call(
        &mut self,
        header: MessageHeader,
        leader_commit: LogIndex,
        entries: LogEntries,
    ) {
        if let RoleState::Leader(_) = self.role {
            return; // A term has one leader (§5.2): this call is forged.
        }
        self.become_follower(self.current_term);
        self.set_voted_for(header.from);
        self.has_contact = true;
        self.emit_next_leader(header.from);
        self.actions.set_election_timeout = true;
        if let Some(last_position) = self.append_entries(leader_commit, entries) {
            self.acknowledge(header, last_position);
        }
    }

    /// §5.3: the consistency check, the new entries, the commit index. Returns the position for the reply, or `None` if
    /// the call would undo committed entries.
    fn append_entries(
        &mut self,
        leader_commit: LogIndex,
        mut entries: LogEntries,
    ) -> Option<LogPosition> {
        let call_end = entries.last_position();
        let snapshot = self.log.snapshot_position();
        if entries.prev_position().index < snapshot.index {
            self.compare_commits(leader_commit, &entries);
            if call_end.index < snapshot.index {
                return Some(self.answer(call_end)); // §7: all these entries are compacted, so they match.
            }
            entries = entries.since(snapshot)?; // Fails if the entries conflict with the snapshot.
        }
        let prev = entries.prev_position();
        let last = self.log.last_position();
        // Nearly every call continues at the end of the log.
        let common = if prev == last {
            prev.index
        } else if self.log.entries().contains(prev) {
            self.log.entries().last_common_index(&entries)
        } else if prev.index > self.commit_index {
            return Some(self.position_to_try(prev));
        } else {
            self.compare_commits(leader_commit, &entries);
            return None;
        };
        if common < call_end.index {
            if common < last.index && common < self.commit_index {
                self.compare_commits(leader_commit, &entries);
                return None;
            }
            if prev.index < common {
                entries = entries.since(self.position_at(common))?;
            }
            self.take_over(entries);
        }
        self.commit_index = self.commit_index.max(leader_commit.min(call_end.index));
        Some(self.answer(call_end))
    }

    /// §5.4.3: reports a leader that has committed another entry than this node at some index. That takes lost data.
    ///
    /// Both must have committed it. A snapshot can teach a commit without the term of the leader that made it, so a
    /// leader in between may still call with its uncommitted entry (figure 8).
    #[cold]
    fn compare_commits(&mut self, leader_commit: LogIndex, entries: &LogEntries) {
        let index = self.commit_index.min(leader_commit);
        let Some(theirs) = entries.position_at(index.min(entries.last_index())) else {
            return;
        };
        // For a compacted entry this is the snapshot's position, whose term is at least that of the entry.
        let own = self.position_at(theirs.index);
        let differs = theirs.term > own.term || (theirs.index == own.index && theirs != own);
        if differs && !self.is_contradicted() {
            self.contradicted_commit = Some(self.commit_index);
            self.emit(Event::LeaderLacksCommits);
        }
    }

    /// Returns whether a leader has contradicted the committed entries. That ends when this node commits again.
    pub(crate) fn is_contradicted(&self) -> bool {
        self.contradicted_commit == Some(self.commit_index)
    }

    /// §5.3: replaces all log entries after the start of `entries` by `entries`.
    fn take_over(&mut self, entries: LogEntries) {
        let prev = entries.prev_position();
        self.log.overwrite(&entries);
        if self.actions.append_log_entries.is_none() && self.unstored.is_none() {
            self.actions.append_log_entries = Some(entries);
        } else {
            self.hand_over_after(prev.index);
        }
    }

    /// §5.3: the position up to which this log is known to equal the leader's, after a call that matched up to
    /// `call_end`. If the last entry has the leader's own term, this is the end of the log.
    fn answer(&self, call_end: LogPosition) -> LogPosition {
        let last = self.log.last_position();
        if last.term == self.current_term {
            return last;
        }
        self.at_least_committed(call_end)
    }

    /// §5.3: the position at which the leader should continue its search for the last common position. Entries with a
    /// later term than `prev` cannot be in the leader's log below `prev`.
    #[cold]
    fn position_to_try(&self, prev: LogPosition) -> LogPosition {
        let position = self.log.entries().last_position_within(prev);
        self.at_least_committed(position.unwrap_or(self.log.snapshot_position()))
    }

    /// Committed entries are in the log of every later leader (§5.4).
    fn at_least_committed(&self, position: LogPosition) -> LogPosition {
        match position.index < self.commit_index {
            true => self.position_at(self.commit_index),
            false => position,
        }
    }
}
