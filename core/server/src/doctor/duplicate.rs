//! The rule for a node that runs twice, with copies of one data directory.

use super::census::Census;
use super::{Condition, Diagnosis, Step, missing};
use crate::Action;
use crate::cluster::problem_table::Kind;

/// Returns whether a node runs twice. The other rules would take what one copy says for the whole node, so they must wait.
///
/// The leader can have replicated to each copy in turn, so the doctor never chooses between them, and names neither address in
/// a step. A removal needs no choice: it ends both processes, and leaves their data directories.
pub(super) fn nodes(census: &Census<'_>, diagnosis: &mut Diagnosis) -> bool {
    let mut ids = Vec::new();
    for server in &census.servers {
        let problems = server.problems.iter();
        for problem in problems.filter(|it| it.known_kind() == Kind::DuplicateNode) {
            diagnosis.reported_cause(problem, problem.node, problem.fact.clone());
            ids.extend(problem.node);
        }
    }
    ids.sort_unstable();
    ids.dedup();
    if ids.is_empty() {
        return false;
    }

    // Members that come back can make the removal safe. None is taken out on the word of a duplicate.
    missing::members(census, diagnosis);
    diagnosis.steps.retain(|step| {
        matches!(step.remedy.action, Action::Start | Action::MountVolume)
            && step.remedy.node.is_some_and(|id| !ids.contains(&id))
    });
    for step in &mut diagnosis.steps {
        step.alternatives
            .retain(|it| it.only_if == Some(Condition::Running));
    }

    for &id in &ids {
        let replace = census.take_out(Action::Replace, id);
        let step = match replace.filter(|_| ids.len() == 1) {
            Some(replace) => Step {
                address: String::new(),
                ..replace
            },
            None => Step::new(Action::Stop.at(id), "").only_if(Condition::KnowsOlderCopy),
        };
        diagnosis.step(step);
    }
    true
}
