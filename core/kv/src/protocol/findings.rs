//! [`Findings`]: a server's diagnostics, which `status` prints.

use std::fmt;

use raftbare_server::Status;
use serde::{Deserialize, Serialize};

use crate::protocol::witnesses::Witnesses;
use crate::util::failure::explain;

/// A server's problems and recent leader changes. They follow the identities in a status response, and the fault
/// tolerance follows them.
#[doc(alias = "Diagnostics")]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Findings {
    pub witnesses: Witnesses,
    /// The problems that do not concern a witness, each with its remedy.
    pub problems: Vec<String>,
    /// The term and the explanation of each recent leader change, oldest first.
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

/// Writes indented lines, each preceded by a line break. Only the last three leader changes are shown.
impl fmt::Display for Findings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.witnesses.fmt(f)?;
        let changes = self.leader_changes.iter().rev().take(3).rev();
        let mut lines = self.problems.iter().chain(changes.map(|it| &it.1));
        lines.try_for_each(|it| write!(f, "\n  {it}"))
    }
}
