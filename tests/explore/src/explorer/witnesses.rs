//! The parts of a step that concern the whole of a cluster with a witness: `recover` and milestones.

use raftbare::{LogEntry, LogIndex, NodeId};

use super::moves::{Key, Label, number_from};
use super::{Explorer, Row};
use crate::history::History;
use crate::witness::{Milestone, Voter};

impl Explorer {
    /// Records dismissals, the requests of clients after a dismissal, and grants. `row` is the state after the step.
    pub(super) fn record_step(&mut self, row: &mut Row, label: Label) {
        let alone = |local: u32| self.locals[local as usize].voter().and_then(Voter::alone);
        let node = self.locals[label.before as usize].node();
        let is_dismissed = self.history(row).recovering.is_some();
        let had_grant = is_dismissed && alone(row[4]) == Some(node.id());
        let milestone = match (label.key, alone(label.before), alone(row[2 * label.place])) {
            (Key::Propose, ..) if had_grant => Some(Milestone::CommandAfterDismissal),
            (Key::Read(_), ..) if had_grant => Some(Milestone::ReadAfterDismissal),
            (_, Some(_), None) => Some(Milestone::GrantEnded),
            (_, None, Some(leader)) => Some(Milestone::Grant {
                witness: node.id().get(),
                leader: leader.get(),
            }),
            _ => None,
        };
        self.reached.extend(milestone);
        match label.key {
            Key::Dismiss(place) => {
                let server = NodeId::new(u64::from(place) + 1);
                self.change_history(row, |it| it.recovering = Some(server));
            }
            Key::Propose if is_dismissed => {
                let position = node.clone().propose_command();
                self.change_history(row, |it| it.fenced.push(position));
            }
            _ => {}
        }
        if let Some(stopped) = self.history(row).recovering {
            row[2 * stopped.get() as usize - 1] = 0;
        }
    }

    /// Records that `local` is the first to commit the entry at `index`.
    pub(super) fn record_commit(
        &mut self,
        row: &mut Row,
        local: u32,
        index: LogIndex,
        is_under_grant: bool,
    ) {
        let node = self.locals[local as usize].node();
        let (term, history) = (node.current_term(), self.history(row));
        let is_later = history.grant_term.is_some_and(|it| it < term);
        let is_first = is_under_grant && history.grant_term.is_none();
        let is_late = is_under_grant && history.recovering.is_some();
        let entry = match node.log().entries().get_entry(index) {
            Some(LogEntry::Command) if is_under_grant => Some(Milestone::CommandUnderGrant),
            Some(LogEntry::ClusterConfig(it)) => Some(Milestone::of_config(&it, is_under_grant)),
            _ => None,
        };
        self.reached.extend(entry);
        self.reached
            .extend(is_later.then(|| Milestone::LaterLeader(node.id().get())));
        self.reached
            .extend(is_late.then_some(Milestone::CommitAfterDismissal));
        if is_first {
            self.change_history(row, |it| it.grant_term = Some(term));
        }
    }

    fn change_history(&mut self, row: &mut Row, change: impl FnOnce(&mut History)) {
        let mut history = self.history(row).clone();
        change(&mut history);
        row[self.width() - 2] = number_from(self.histories.insert_full(history).0);
    }
}
