//! Looks up a [`Problem`] in [the table](crate::cluster::problem_table).

use raftbare::replica::Problem;

use super::detailed_trouble;
use crate::cluster::problem_table::{Kind, OTHER, ROWS, Row, Source};

/// Returns the row that describes a problem.
pub(super) fn row_of(problem: Problem) -> &'static Row {
    let trouble = match problem {
        Problem::Troubled { trouble, .. } => Some(trouble),
        _ => None,
    };
    let listed = ROWS.iter().find(|row| match row.source {
        Source::Problem(describes) => describes(&problem),
        Source::Trouble(listed) => trouble == Some(listed),
        Source::Detailed | Source::Named => false,
    });
    listed
        .or_else(|| detailed_trouble::row_of(trouble?))
        .unwrap_or(OTHER)
}

pub(crate) fn kind_of(problem: Problem) -> Kind {
    row_of(problem).kind
}

/// Returns the problems to display, without those whose advice would be wrong beside another problem.
pub(crate) fn shown(all: &[Problem]) -> impl Iterator<Item = Problem> {
    let has = |kind| all.iter().any(|problem| kind_of(*problem) == kind);
    all.iter().copied().filter(move |problem| match problem {
        // A failed step is also a `CommandPanicked`, on which applications match, but a step cannot be skipped.
        Problem::CommandPanicked { .. } => !has(Kind::StepFailed),
        // A node whose new binary is faulty does not ask for that binary on other nodes.
        Problem::NotUpgraded { .. } => {
            !has(Kind::DowngradeFailed) && !has(Kind::ReplayFailed) && !has(Kind::StepHeldBack)
        }
        _ => true,
    })
}

#[cfg(test)]
mod tests {
    use raftbare::NodeId;
    use raftbare_service::engine::RollbackWindow;

    use super::*;

    #[test]
    fn a_node_with_a_faulty_binary_does_not_ask_for_it_elsewhere() {
        let (node, trouble) = (NodeId::new(1), RollbackWindow::REPLAY_FAILED);
        let faulty = Problem::Troubled { node, trouble };
        let old = Problem::NotUpgraded {
            node: NodeId::new(2),
            version: 3,
        };
        assert!(shown(&[old]).eq([old]));
        assert!(shown(&[old, faulty]).eq([faulty]));
    }
}
