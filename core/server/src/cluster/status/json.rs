//! Serializes the fields of a [`Status`](super::Status) whose types come from crates without serde.

use raftbare::Role;
use raftbare::replica::Problem;
use raftbare_service::engine::LeaderChange;
use serde::{Serialize, Serializer};

use super::problem_kind::{self, shown};

#[derive(Serialize)]
struct Described {
    kind: &'static str,
    node: Option<u64>,
    message: String,
}

pub(super) fn role<S: Serializer>(role: &Role, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(role)
}

pub(super) fn problems<S: Serializer>(all: &[Problem], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(
        Vec::from_iter(shown(all))
            .into_iter()
            .map(|problem| Described {
                kind: problem_kind::of(problem),
                node: problem_kind::node_of(problem),
                message: problem.to_string(),
            }),
    )
}

pub(super) fn leader_changes<S: Serializer>(
    changes: &[LeaderChange],
    serializer: S,
) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(changes.iter().map(LeaderChange::to_string))
}
