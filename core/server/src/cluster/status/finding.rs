//! [`Finding`]: a problem with its remedy.

use std::fmt;

use raftbare::replica::Problem;
use serde::{Deserialize, Deserializer, Serialize};

use super::problem_kind;
use crate::{Action, Remedy};

/// A [`Problem`] with its remedy. [`Status::findings`](crate::Status::findings) returns them.
///
/// It displays as the fact, followed by the remedy and its command.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Finding {
    /// A stable name, such as `member_silent`.
    pub kind: String,
    /// The node ID that the problem names, if any.
    pub node: Option<u64>,
    /// What is wrong. The wording is not stable.
    pub fact: String,
    /// A step that is safe whatever the other nodes hold.
    #[serde(deserialize_with = "known_remedy")]
    pub remedy: Remedy,
}

impl Finding {
    /// Describes a problem. This is not a stable API.
    #[doc(hidden)]
    #[must_use]
    pub fn of(problem: Problem) -> Self {
        let (kind, mut remedy, mut fact) = problem_kind::row(problem);
        let mut node = problem_kind::node_of(problem);
        // A node that waits for its node ID.
        if node == Some(0) && matches!(problem, Problem::Troubled { .. }) {
            (node, remedy.node) = (None, None);
            fact = fact.replacen("node 0", "this node", 1);
        }
        if let Action::Wait | Action::RunDoctor | Action::CorrectAllBinaries = remedy.action {
            remedy.node = None;
        }
        Self {
            kind: kind.into(),
            node,
            fact,
            remedy,
        }
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.remedy.after(&self.fact))
    }
}

/// A newer node can send an action that this version does not have.
fn known_remedy<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Remedy, D::Error> {
    let value = serde_json::Value::deserialize(deserializer)?;
    Ok(Remedy::deserialize(value).unwrap_or(Action::RunDoctor.here()))
}
