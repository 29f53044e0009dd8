//! [`Ahead`]: the steps of a node that rest on a write which is not complete.
//!
//! With synchronous storage, a `Node` does not wait for its writes, because its runtime holds back all outputs until they are
//! complete. So the only voter leads before its term is saved, and a leader counts its entries as soon as their append is
//! taken. If the power fails first, no other node and no client has seen those steps. The model has no such states, so the
//! trace continues as if the power had failed before them.

use raftbare::{LogPosition, Role, Term};

use super::StepId;
use crate::step::{Disk, Step, covers};

#[derive(Debug, Default)]
pub(super) struct Ahead {
    election: Option<Election>,
    append: Option<Append>,
}

/// The node has won a term, and its disk does not have its own vote yet.
#[derive(Debug, Clone, Copy)]
struct Election {
    step: StepId,
    term: Term,
}

/// An append was taken, and the disk does not have its end yet.
#[derive(Debug, Clone, Copy)]
struct Append {
    step: StepId,
    end: LogPosition,
}

impl Ahead {
    /// Compares the newest step of a node with its disk.
    pub(super) fn update(&mut self, id: StepId, step: &Step, disk: &Disk) {
        let view = &step.view;
        let is_saved = |term| term < disk.term || term == disk.term && disk.vote.is_some();
        self.election.take_if(|it| is_saved(it.term));
        self.append.take_if(|it| covers(&disk.log, it.end));
        if view.role != Role::Leader {
            return;
        }
        if !is_saved(view.term) {
            let term = view.term;
            self.election.get_or_insert(Election { step: id, term });
        }
        let index = view.durable;
        let end = view
            .log
            .get_term(index)
            .map(|term| LogPosition { term, index });
        if let Some(end) = end.filter(|&end| !covers(&disk.log, end)) {
            self.append.get_or_insert(Append { step: id, end });
        }
    }

    /// The node has crashed after the steps `life`. Returns those of them that the crash has undone.
    pub(super) fn undo(self, life: &[StepId], steps: &mut [Step]) -> Vec<StepId> {
        // The step that has taken the append stays, because the disk can have some of its entries. Its commit does not.
        if let Some(Append { step, .. }) = self.append
            && let Some(&before) = life.iter().rfind(|&&id| id < step)
        {
            steps[step].view.commit = steps[before].view.commit;
            steps[step].view.durable = steps[before].view.durable;
        }
        let is_undone = |&id: &StepId| {
            self.election.is_some_and(|it| id >= it.step)
                || self.append.is_some_and(|it| id > it.step)
        };
        life.iter().copied().filter(is_undone).collect()
    }
}
