//! [`Ahead`]: the steps of a node that rest on a write which is not complete.
//!
//! With synchronous storage, a `Node` does not wait for its writes, because its runtime holds back all outputs until they are
//! complete. So the only voter leads before its term is saved, and a leader counts its entries as soon as their append is
//! taken. If the power fails first, no other node and no client has seen those steps. The model has no such states, so the
//! trace continues as if the power had failed before them.

use raftbare::{LogEntries, LogPosition, Role};

use super::StepId;
use crate::step::{Disk, Step, View, covers};

#[derive(Debug, Default)]
pub(super) struct Ahead {
    append: Option<Append>,
}

/// A leader's append was taken in this step, and the disk does not have its end yet.
#[derive(Debug, Clone, Copy)]
struct Append {
    step: StepId,
    end: LogPosition,
}

impl Ahead {
    /// Compares the newest step of a node with the log on its disk.
    pub(super) fn update(&mut self, step: StepId, view: &View, stored: &LogEntries) {
        self.append.take_if(|it| covers(stored, it.end));
        let index = view.durable;
        if view.role == Role::Leader
            && let Some(term) = view.log.get_term(index)
        {
            let end = LogPosition { term, index };
            if !covers(stored, end) {
                self.append.get_or_insert(Append { step, end });
            }
        }
    }

    /// The node has crashed after the steps `life`, and has left this disk. Returns the steps that the crash has undone.
    pub(super) fn undo(self, life: &[StepId], steps: &mut [Step], disk: &Disk) -> Vec<StepId> {
        // The step that has taken the append stays, because the disk can have some of its entries. Its commit does not.
        if let Some(Append { step, .. }) = self.append
            && let Some(&before) = life.iter().rfind(|&&id| id < step)
        {
            steps[step].view.commit = steps[before].view.commit;
            steps[step].view.durable = steps[before].view.durable;
        }
        let is_kept = |&id: &StepId| {
            !leads_unsaved_term(&steps[id], disk) && self.append.is_none_or(|it| id <= it.step)
        };
        life.iter().copied().skip_while(is_kept).collect()
    }
}

/// Returns whether the node leads a term for which the disk does not have its own vote.
fn leads_unsaved_term(Step { node, view, .. }: &Step, disk: &Disk) -> bool {
    let is_saved = view.term < disk.term || view.term == disk.term && disk.vote == Some(*node);
    view.role == Role::Leader && !is_saved
}
