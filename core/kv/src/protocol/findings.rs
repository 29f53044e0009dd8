//! [`Findings`]: the problems of a server, and the recent changes of the leader.

use std::fmt;

use raftbare_server::Status;
use serde::{Deserialize, Serialize};

use crate::protocol::witnesses::Witnesses;
use crate::util::failure::explain;

/// Ends the frame of a status. Versions up to 0.1.3 neither send nor read it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Findings {
    pub witnesses: Witnesses,
    /// The other problems, each with its remedy.
    pub problems: Vec<String>,
    /// The term and the sentence of each change, oldest first.
    pub leader_changes: Vec<(u64, String)>,
}

impl Findings {
    pub(crate) fn of(status: &Status, witnesses: Witnesses) -> Self {
        let problems = status.problems.iter().copied().map(explain);
        let changes = status.leader_changes.iter();
        Self {
            problems: problems
                .filter(|it| !witnesses.problems.contains(it))
                .collect(),
            leader_changes: changes.map(|it| (it.term, it.to_string())).collect(),
            witnesses,
        }
    }
}

/// Indented lines, each after a line break. Of the changes, it shows the last three.
impl fmt::Display for Findings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.witnesses.fmt(f)?;
        let changes = self.leader_changes.iter().rev().take(3).rev();
        let mut lines = self.problems.iter().chain(changes.map(|it| &it.1));
        lines.try_for_each(|it| write!(f, "\n  {it}"))
    }
}
