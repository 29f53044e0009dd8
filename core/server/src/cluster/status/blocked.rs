//! The status of a node whose thread completes no turn, and therefore cannot update that status itself.

use raftbare::{NodeId, Role};

use super::problem_kind::kind_of;
use super::{Status, detailed_trouble};
use crate::cluster::problem_table::{HUNG, Kind, LONG_COMMAND, LONG_WORK};
use crate::{FaultTolerance, Problem, Trouble};

impl Status {
    /// Names the command in which this node hangs, until the node's next turn. Returns whether the status has changed.
    pub(crate) fn set_long_command(&mut self, index: Option<u64>) -> bool {
        if std::mem::replace(&mut self.long_command, index) == index {
            return false;
        }
        let node = NodeId::new(self.id);
        self.problems.retain(|it| kind_of(*it) != Kind::LongCommand);
        self.problems.extend(index.map(|index| {
            let trouble = detailed_trouble::new(LONG_COMMAND, &[("index", &index)]);
            Problem::Troubled { node, trouble }
        }));
        true
    }

    /// Returns [`HUNG`] or [`LONG_WORK`], if this node has that problem.
    pub(crate) fn blockage(&self) -> Option<Problem> {
        self.problems.iter().copied().find(is_blockage)
    }

    /// Returns whether this node is blocked, and other voters can have gone on without it.
    pub(crate) fn is_left_behind(&self) -> bool {
        self.blockage().is_some() && self.has_other_voter()
    }

    fn has_other_voter(&self) -> bool {
        self.members
            .iter()
            .any(|it| it.is_voter && it.id != self.id)
    }

    /// Sets or clears the blockage, until the node's next turn. Returns whether the status has changed.
    pub(crate) fn set_blockage(&mut self, trouble: Option<Trouble>) -> bool {
        let node = NodeId::new(self.id);
        let problem = trouble.map(|trouble| Problem::Troubled { node, trouble });
        if problem == self.blockage() {
            return false;
        }
        self.problems.retain(|it| !is_blockage(it));
        self.problems.splice(..0, problem);
        self.fault_tolerance = FaultTolerance::unknown("this node is blocked");
        // The other voters have had the time for several elections.
        if self.has_other_voter() {
            (self.role, self.leader) = (Role::Follower, None);
            self.members.iter_mut().for_each(|it| it.lag = None);
        }
        true
    }
}

fn is_blockage(problem: &Problem) -> bool {
    matches!(
        problem,
        Problem::Troubled {
            trouble: HUNG | LONG_WORK,
            ..
        }
    )
}
